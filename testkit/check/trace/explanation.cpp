#include "testkit/check/trace/explanation.hpp"

#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/trace/completeness.hpp"
#include "testkit/check/trace/narration.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <string_view>
#include <utility>

namespace troupe::trace {

namespace {

constexpr std::size_t max_quoted_bytes = 140;

std::string abbreviated(std::string_view text, std::size_t max_bytes) {
  return text.size() <= max_bytes ? std::string(text)
                                  : std::string(text.substr(0, utf8_boundary(text, max_bytes))) + "...";
}

bool looks_like_exception(const std::string& line) {
  const auto has = [&](const char* part) { return line.find(part) != line.npos; };
  return has("Error:") || has("Error)") || line.ends_with("Error") || has("Exception") || has("panic") ||
         has("Assertion");
}

/// Makes lines equal that differ only in times and counters.
std::string without_digits(std::string line) {
  std::erase_if(line, [](char ch) { return ch >= '0' && ch <= '9'; });
  return line;
}

/// For a replica that died or hung.
std::vector<fact> explain_last_moments(const observed_run& run, const trace_record& violation) {
  const auto& replica = violation.replica;
  const trace_record* input = nullptr; // the last to arrive, which need not be the last that was sent
  const trace_record* output = nullptr;
  for (const auto& record : run.timeline.records()) {
    if (!has_body(record) || record.begin > violation.begin)
      continue;
    if (record.from == replica)
      output = &record;
    if (record.to == replica && is_delivered(record) && record.end <= violation.begin &&
        (!input || record.end >= input->end))
      input = &record;
  }
  std::vector<fact> facts;
  if (output)
    facts.push_back({fmt::format("{} sent its last message at {}, to {}: {}.", replica,
                                 time_phrase(run, output->begin), output->to, message_phrase(*output)),
                     output->id});
  if (input)
    facts.push_back({fmt::format("The last message to {} arrived at {}, from {}: {}.", replica,
                                 time_phrase(run, input->end), input->from, message_phrase(*input)),
                     input->id});
  else
    facts.push_back({fmt::format("No message had reached {}.", replica)});
  if (input && output && input->end <= output->begin)
    std::swap(facts[0], facts[1]);
  const auto since = std::min(input ? input->end : INT64_MIN, output ? output->begin : INT64_MIN);
  if (auto line = notable_output(run, replica, since, violation.begin))
    facts.push_back(std::move(*line));
  return facts;
}

/// For a reply that breaks the rules, often because of an earlier one.
std::vector<fact> explain_replies(const observed_run& run, const trace_record& reply) {
  constexpr std::size_t max_earlier_records = 4;
  std::vector<fact> facts;
  for (const auto& record : run.timeline.records()) {
    if (has_body(record) && record.mid == reply.mid && (record.from == reply.to || record.to == reply.to) &&
        (facts.size() < max_earlier_records || &record == &reply))
      facts.push_back({fmt::format("At {}, {} sent to {}: {}.", time_phrase(run, record.begin), record.from,
                                   record.to, message_phrase(record)),
                       record.id});
    if (&record == &reply)
      break;
  }
  return facts;
}

} // namespace

std::string time_phrase(const observed_run& run, std::int64_t time) {
  const auto us = (std::max<std::int64_t>(time - run.timeline.start_time(), 0) + 500) / 1000;
  return fmt::format("{}.{:06} s", us / 1'000'000, us % 1'000'000);
}

std::string value_phrase(const std::string& text) {
  constexpr std::size_t max_whole_bytes = 16, prefix_bytes = 8;
  return quote(text.size() <= max_whole_bytes ? text : abbreviated(text, prefix_bytes));
}

std::string list_phrase(const std::vector<std::string>& items) {
  if (items.size() < 2)
    return items.empty() ? "" : items.front();
  return fmt::format("{} and {}", fmt::join(items.begin(), items.end() - 1, ", "), items.back());
}

std::string list_phrase(const std::set<std::string>& items) {
  return list_phrase(std::vector(items.begin(), items.end()));
}

std::string count_phrase(std::size_t count, const std::string& noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string claim_phrase(const leadership& claim, const std::string& verb) {
  if (claim.is_only_named)
    return "named itself leader" + (claim.term ? fmt::format(" in term {}", *claim.term) : "");
  return verb + " to lead" + (claim.term ? fmt::format(" term {}", *claim.term) : "");
}

std::string message_phrase(const trace_record& record) {
  const auto content = parse(record.content);
  const auto members = describe_body(content);
  return printable(record.type) + (content.has("term") ? " term=" + content["term"].text : "") +
         (members.empty() ? "" : " ") + abbreviated(members, max_quoted_bytes);
}

std::optional<fact> notable_output(const observed_run& run, const std::string& replica, std::int64_t from,
                                   std::int64_t until) {
  constexpr std::size_t min_repeats = 5;
  std::map<std::pair<std::string, std::string>, std::size_t> repeats; // by replica and line
  std::map<std::string, std::size_t> lines;                           // by replica
  const trace_record* exception = nullptr;
  const trace_record* frequent = nullptr;
  const auto repeats_of = [&](const trace_record& line) -> std::size_t& {
    return repeats[{line.replica, without_digits(line.text)}];
  };
  for (const auto& record : run.timeline.records()) {
    if (record.event != "output" || record.begin < from || record.begin > until ||
        (!replica.empty() && record.replica != replica))
      continue;
    ++lines[record.replica];
    if (const auto count = ++repeats_of(record); !frequent || count >= repeats_of(*frequent))
      frequent = &record;
    if (looks_like_exception(record.text))
      exception = &record;
  }
  const auto* line = exception ? exception : frequent;
  const auto count = line ? repeats_of(*line) : 0;
  if (!exception && (count < min_repeats || 2 * count < lines[line->replica]))
    return std::nullopt;
  const auto text = abbreviated(printable(line->text, std::string::npos), max_quoted_bytes);
  return fact{fmt::format("At {}, {} printed{}: {}", time_phrase(run, line->begin), line->replica,
                          count > 1 ? fmt::format(" the last of {} or more lines like this", count) : "",
                          text),
              line->id};
}

std::vector<fact> explain_failure(const timeline& timeline) {
  const auto& records = timeline.records();
  const auto violation = std::ranges::find(records, "violation", &trace_record::event);
  if (violation == records.end() || std::ranges::none_of(records, has_body))
    return {};
  if (!find_lost_records(timeline).empty()) // the facts would take a lost message for one that was never sent
    return {};
  const observed_run run(timeline);
  const auto kind = violation->text.view().substr(0, violation->text.view().find(':'));
  if (kind == "wrong value" || kind == "not linearizable")
    return explain_wrong_value(run, *violation);
  if (kind == "broken rule") // it has its own evidence
    return {};
  if (kind == "no progress")
    return explain_stall(run, *violation);
  if (kind == "failed check")
    return summarize_run(run, *violation);
  if ((kind == "died" || kind == "hang") && !violation->replica.empty())
    return explain_last_moments(run, *violation);
  const auto* reply = timeline.cause_of(*violation);
  return reply && has_body(*reply) ? explain_replies(run, *reply) : std::vector<fact>();
}

std::string format_facts(const std::vector<fact>& facts) {
  std::string lines;
  for (const auto& [text, event, is_at_arrival] : facts)
    lines +=
        fmt::format("  {}{}\n", printable(text, text.size()), event == 0 ? "" : fmt::format(" (#{})", event));
  return lines;
}

} // namespace troupe::trace
