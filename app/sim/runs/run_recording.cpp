#include "app/sim/runs/run_recording.hpp"

#include "actors/trace/context.hpp"
#include "app/sim/runs/run_tracer.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <ostream>
#include <tuple>

namespace troupe::sim {

namespace {

/// The name of a message's role; empty if it has none.
std::string_view role_of(const diagnosis::protocol& known, replica_id from, replica_id to,
                         std::string_view bytes) {
  if (course::is_client(from) || course::is_client(to))
    return {};
  diagnosis::message item;
  item.from = from;
  item.to = to;
  item.body = std::make_shared<const diagnosis::message_body>(diagnosis::read_body(bytes));
  const auto part = known.interpret(item).part;
  return part == diagnosis::role::other ? "" : to_string(part);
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

std::vector<std::uint64_t> run_recording::write_trace(trace::recorder& recorder,
                                                      const diagnosis::protocol& known,
                                                      const std::optional<course::failure>& failure,
                                                      instant end,
                                                      const std::vector<diagnosis::exhibit>& evidence) const {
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
      tracer.record_message({item->from, *item->to, item->text, item->label, item->at, item->arrival,
                             role_of(known, item->from, *item->to, item->text)});
    else
      tracer.record_note(item->label, item->from, item->text, item->at);
    for (std::size_t i = 0; i < evidence.size(); ++i)
      if (item->to == evidence[i].to && item->serial == evidence[i].serial)
        ids[i] = trace::current.cause;
  }
  const bool is_broken_rule = failure && failure->kind == course::failure_kind::broken_rule;
  const trace::context_scope scope({.cause = is_broken_rule && !ids.empty() ? ids.back() : 0});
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
  return {replicas, std::move(messages), std::move(events)};
}

bool run_recording::begins_like(const run_recording& other) const {
  const auto is_same = [](const entry& a, const entry& b) {
    return a.at == b.at && a.to == b.to && a.text == b.text;
  };
  return std::ranges::mismatch(other.messages_.entries, messages_.entries, is_same).in1 ==
         other.messages_.entries.end();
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
