#include "app/trace/command.hpp"

#include "app/print.hpp"
#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/trace/observed_run.hpp"
#include "testkit/trace/actor_records.hpp"
#include "testkit/trace/notices.hpp"

#include <cstdio>
#include <cstdlib>
#include <fmt/format.h>
#include <map>

namespace troupe::trace_app {

namespace {

/// The term comes first, wherever the body has it, because long lines are truncated.
std::string describe_foreign(const trace::trace_record& record) {
  const auto content = trace::parse(record.content);
  auto text = fmt::format("{} {}", record.outcome, printable(record.type));
  for (const auto* name : {"term", "leader"})
    if (content.has(name))
      text += fmt::format(" {}={}", name, printable(content[name].text));
  const auto members = trace::describe_body(content);
  return members.empty() ? text : text + ' ' + members;
}

} // namespace

std::string format_seconds(std::int64_t ns) {
  const auto us = (std::abs(ns) + 500) / 1000; // same rounding as the HTML report and troupe-sim
  return fmt::format("{}{}.{:06}", ns < 0 ? "-" : "", us / 1'000'000, us % 1'000'000);
}

std::string format_duration(std::int64_t ns) {
  const auto nanos = static_cast<double>(ns);
  if (ns < 1'000'000)
    return fmt::format("{:.1f} us", nanos / 1e3);
  return ns < 1'000'000'000 ? fmt::format("{:.2f} ms", nanos / 1e6) : fmt::format("{:.3f} s", nanos / 1e9);
}

std::string location_of(const trace::trace_record& record) {
  switch (record.kind) {
  case trace::event_kind::message:
  case trace::event_kind::actor:
    return fmt::format("{}/{}", record.replica, record.to);
  case trace::event_kind::network:
    return fmt::format("{}->{}", record.from, record.to);
  case trace::event_kind::note:
    break;
  }
  return record.replica.str();
}

std::string describe(const trace::trace_record& record) {
  switch (record.kind) {
  case trace::event_kind::message: {
    auto text = record.type.str();
    if (record.content.size() > 2) // omit an empty object
      text += fmt::format(" {}", trace::parse(record.content).print());
    if (!record.raft.empty())
      text += fmt::format("  => {}", trace::parse(record.raft).print());
    return text;
  }
  case trace::event_kind::network:
    if (trace::has_body(record))
      return describe_foreign(record);
    return fmt::format("{} {}{}{}", record.outcome, record.type,
                       record.mid.empty() ? "" : fmt::format(" MID={}", record.mid),
                       record.key.empty() ? "" : fmt::format(" key={}", record.key));
  case trace::event_kind::actor:
    return trace::describe_handling(record);
  case trace::event_kind::note:
    break;
  }
  // A scenario's partition lists the replicas that stay together, which would read like its victims.
  const bool lists_majority = record.event == "fault" && record.text.starts_with("part_") &&
                              record.text.contains(" ") && !record.text.contains("skipped");
  return fmt::format("{}{}{}{}", record.event, record.text.empty() ? "" : ": ", record.text,
                     lists_majority ? " (the majority; the others are cut off)" : "");
}

std::string ellipsize(std::string text, std::size_t max_bytes) {
  if (text.size() <= max_bytes)
    return text;
  return text.substr(0, utf8_boundary(text, max_bytes)) + "...";
}

std::string format_decisions(const trace::trace_record& record, std::size_t indent) {
  std::string lines;
  for (const auto& sentence : trace::describe_decisions(record))
    lines += fmt::format("\n{:{}}{}", "", indent, app::shown(sentence));
  return lines;
}

trace::replica_namer namer_of_nodes(const trace::timeline& timeline) {
  if (std::ranges::none_of(timeline.files(), [](const auto& file) { return file.mode == "real"; }))
    return [](replica_id id) { return to_string(id); };
  return [names = timeline.member_names()](replica_id id) {
    const auto found = names.find(to_string(id));
    return found == names.end() ? to_string(id) : printable(found->second);
  };
}

void print_member_names(const trace::timeline& timeline) {
  if (const auto line = trace::describe_members(timeline); !line.empty())
    app::print("{}\n", line);
}

} // namespace troupe::trace_app
