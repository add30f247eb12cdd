#include "app/sim/runs/run_recording.hpp"

#include "actors/trace/context.hpp"
#include "app/sim/runs/run_tracer.hpp"
#include "testkit/diagnosis/error_output.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <ostream>
#include <tuple>
#include <unordered_map>

namespace troupe::sim {

namespace {

/// How long before its end a replica prints the error, or takes to print one, at most.
constexpr duration max_error_time = std::chrono::milliseconds(200);
constexpr std::size_t max_error_lines = 2'000;

/// Adds the role and the term as the rules read them. The tracer guesses the term only if they know none.
observed_message interpreted(const diagnosis::protocol& known, observed_message observed) {
  observed.guesses_term = !known.has_term(diagnosis::role::append);
  if (course::is_client(observed.from) || course::is_client(observed.to))
    return observed;
  diagnosis::message item;
  item.from = observed.from;
  item.to = observed.to;
  item.body =
      std::make_shared<const diagnosis::message_body>(diagnosis::read_body(observed.bytes, {}, observed.to));
  const auto meaning = known.interpret(item);
  // In a protocol that is only partly recognized, what looks like an append may be the reply to one.
  const bool is_doubtful = meaning.part == diagnosis::role::append && !known.is_recognized();
  observed.role = meaning.part == diagnosis::role::other || is_doubtful ? "" : to_string(meaning.part);
  if (meaning.term >= 0)
    observed.term = static_cast<std::uint64_t>(*meaning.term);
  observed.guesses_term = observed.guesses_term && !meaning.term;
  return observed;
}

} // namespace

void run_recording::add(bounded_list& list, entry item) {
  item.number = ++count_;
  list.bytes += sizeof item + item.text.size();
  list.entries.push_back(std::move(item));
  for (; list.bytes > list.max_bytes; list.entries.pop_front()) {
    list.bytes -= sizeof(entry) + list.entries.front().text.size();
    ++list.dropped;
  }
}

void run_recording::add_message(const course::deliver& message, std::string_view outcome, instant arrival) {
  add(messages_,
      {0, message.sent, outcome, message.from, message.bytes, message.to, arrival, {}, message.serial});
}

void run_recording::add_note(std::string_view event, replica_id replica, std::string text, instant at) {
  add(notes_, {0, at, event, replica, std::move(text)});
}

void run_recording::add_output(replica_id replica, output_stream stream, std::string line, instant at) {
  add(output_, {0, at, "output", replica, std::move(line), std::nullopt, never, stream});
}

std::vector<std::uint64_t>
run_recording::write_trace(trace::recorder& recorder, const diagnosis::protocol& known,
                           const std::optional<course::failure>& failure, instant end,
                           const std::vector<diagnosis::evidence_item>& evidence) const {
  std::vector<std::uint64_t> ids(evidence.size());
  std::vector<const entry*> sorted;
  for (const auto* list : {&messages_, &notes_, &output_})
    for (const auto& item : list->entries)
      sorted.push_back(&item);
  std::ranges::sort(sorted, {}, [](const entry* item) { return std::tuple(item->at, item->number); });
  // Without its first messages, the trace has to begin as a recording of a running cluster does.
  const auto begin = messages_.dropped > 0 ? messages_.entries.front().at : start_;
  run_tracer tracer(&recorder, true);
  if (begin > start_)
    tracer.record_note("begin", no_replica, "earlier messages did not fit into memory", begin);
  for (const auto* item : sorted) {
    const trace::context_scope scope({});
    if (item->at < begin)
      continue;
    if (item->to)
      tracer.record_message(
          interpreted(known, {item->from, *item->to, item->text, item->label, item->at, item->arrival}));
    else
      tracer.record_note(item->label, item->from, item->text, item->at);
    for (std::size_t i = 0; i < evidence.size(); ++i)
      if (item->to == evidence[i].to && item->serial == evidence[i].serial && item->serial != 0)
        ids[i] = trace::current.cause;
  }
  const bool is_broken_rule = failure && failure->kind == course::failure_kind::broken_rule;
  const trace::context_scope scope({.cause = is_broken_rule && !ids.empty() ? ids.front() : 0});
  if (failure)
    tracer.record_violation(failure->replica, to_string(*failure), failure->at, failure->mid);
  recorder.end(sorted.empty() ? end : std::max(end, sorted.back()->at));
  return ids;
}

diagnosis::transcript run_recording::to_transcript(std::size_t replicas) const {
  using enum diagnosis::process_event::kind;
  const auto relative = [&](instant at) { return at == never ? never : instant{at - start_}; };
  std::vector<diagnosis::message> messages;
  for (const auto& item : messages_.entries)
    messages.push_back(
        {item.serial, item.from, *item.to, relative(item.at), relative(item.arrival), item.label, item.text});
  std::vector<diagnosis::process_event> events;
  for (const auto& note : notes_.entries)
    for (const auto& [label, kind] :
         {std::pair("start", start), {"crash", crash}, {"pause", pause}, {"resume", resume}})
      if (note.label == label)
        events.push_back({kind, note.from, relative(note.at)});
  diagnosis::transcript run(replicas, std::move(messages), std::move(events));
  for (const auto& crash : crashes_)
    run.crashes.push_back({crash.from, relative(crash.at), crash.text, error_output_of(crash)});
  return run;
}

/// A process prints its error before it exits. The line that tells of a thread's end comes first.
std::vector<std::string> run_recording::error_output_of(const entry& crash) const {
  const bool is_thread = crash.text.empty();
  std::vector<std::string> lines;
  for (auto line = std::ranges::lower_bound(output_.entries, crash.at - max_error_time, {}, &entry::at);
       line != output_.entries.end() && line->at <= crash.at + max_error_time; ++line) {
    if (line->from != crash.from || line->stream != output_stream::standard_error ||
        (is_thread && line->number < crash.number))
      continue;
    if (is_thread && !lines.empty() && diagnosis::reports_dead_thread(line->text))
      break;
    lines.push_back(line->text);
  }
  lines.erase(lines.begin(), lines.end() - std::min(std::ssize(lines), std::ptrdiff_t{max_error_lines}));
  return lines;
}

void run_recording::add_crash(replica_id replica, std::string reason, instant at) {
  constexpr std::size_t max_dead_threads = 100;
  // In some languages, the main thread's error reads like that of any other.
  if (!reason.empty())
    std::erase_if(crashes_, [&](const entry& item) {
      return item.from == replica && item.text.empty() && at - item.at <= max_error_time;
    });
  if (!reason.empty() || crashes_.size() < max_dead_threads)
    crashes_.push_back({count_, at, "crash", replica, std::move(reason)});
}

void run_recording::shorten_retry_loops(const std::set<std::uint64_t>& kept) {
  constexpr std::size_t max_attempts = 6;
  struct attempt {
    const entry* request;
    std::size_t number;
  };
  std::vector<const entry*> sorted;
  for (const auto& item : messages_.entries)
    if (course::is_client(item.from) || course::is_client(*item.to))
      sorted.push_back(&item);
  std::ranges::sort(sorted, {}, &entry::serial);
  std::unordered_map<std::string_view, attempt> open; // by MID
  std::vector<bool> is_omitted(count_ + 1);
  for (const entry* previous = nullptr; const auto* item : sorted) {
    const auto* reply = std::exchange(previous, item);
    if (!course::is_client(item->from))
      continue;
    const bool is_retry = reply && reply->to == item->from && reply->at == item->at &&
                          trace::peek_member(reply->text, "type") != "ok";
    const auto rejected =
        is_retry ? open.extract(trace::peek_member(reply->text, "MID")) : decltype(open)::node_type();
    const auto number = rejected && !rejected.key().empty() ? rejected.mapped().number : 0;
    open[trace::peek_member(item->text, "MID")] = {item, number + 1};
    if (number > max_attempts && !kept.contains(reply->serial) &&
        !kept.contains(rejected.mapped().request->serial))
      is_omitted[reply->number] = is_omitted[rejected.mapped().request->number] = true;
  }
  omitted_retries_ +=
      std::erase_if(messages_.entries, [&](const entry& item) { return is_omitted[item.number]; }) / 2;
}

void run_recording::shorten_output(const std::vector<instant>& moments) {
  constexpr std::ptrdiff_t lines_before = 500, lines_after = 100;
  auto& lines = output_.entries;
  std::vector<bool> is_kept(count_ + 1);
  for (const auto moment : moments) {
    const auto next = std::ranges::upper_bound(lines, moment, {}, &entry::at);
    std::for_each(next - std::min(lines_before, next - lines.begin()),
                  next + std::min(lines_after, lines.end() - next),
                  [&](const entry& line) { is_kept[line.number] = true; });
  }
  omitted_lines_ += std::erase_if(lines, [&](const entry& line) { return !is_kept[line.number]; });
}

std::string run_recording::describe_omissions() const {
  return omitted_retries_ + omitted_lines_ == 0
             ? ""
             : fmt::format("This page leaves out {} retries in loops, and {} lines of output.",
                           omitted_retries_, omitted_lines_);
}

bool run_recording::begins_like(const run_recording& other) const {
  const auto is_peer_message = [](const entry& item) {
    return !course::is_client(item.from) && !course::is_client(*item.to);
  };
  auto own = messages_.entries.begin();
  for (const auto& item : other.messages_.entries) {
    if (!is_peer_message(item))
      continue;
    own = std::find_if(own, messages_.entries.end(), is_peer_message);
    if (own == messages_.entries.end() || own->at != item.at || own->to != item.to || own->text != item.text)
      return false;
    ++own;
  }
  return true;
}

void run_recording::write_output(std::ostream& out) const {
  if (output_.dropped > 0)
    out << fmt::format("({} earlier lines did not fit into memory)\n", output_.dropped);
  for (const auto& line : output_.entries)
    out << fmt::format("{:.6f} {} {}\n", in_seconds(line.at - start_), to_string(line.from), line.text);
}

std::vector<std::string> run_recording::last_output(replica_id replica, output_stream stream,
                                                    std::size_t count) const {
  std::vector<std::string> lines;
  for (auto line = output_.entries.rbegin(); line != output_.entries.rend() && lines.size() < count; ++line)
    if (line->from == replica && line->stream == stream)
      lines.insert(lines.begin(), line->text);
  return lines;
}

std::string_view run_recording::last_peer_message() const {
  const auto& all = messages_.entries;
  const auto found = std::find_if(all.rbegin(), all.rend(), [](const entry& message) {
    return !course::is_client(message.from) && !course::is_client(*message.to);
  });
  return found == all.rend() ? std::string_view() : found->text;
}

} // namespace troupe::sim
