#include "testkit/check/trace/completeness.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

namespace {

/// A handler is recorded when it returns, so the last one of an actor may be missing although its effects are
/// there.
bool is_from_last_handler(const timeline& timeline, const trace_record& effect) {
  const auto is_of_sender = [&](const trace_record& record) {
    return record.kind == event_kind::message && record.file == effect.file &&
           record.replica == effect.replica && record.to == effect.from;
  };
  const auto& records = timeline.records();
  const auto last = std::find_if(records.rbegin(), records.rend(), is_of_sender);
  return effect.kind == event_kind::message && last != records.rend() && &*last < &effect;
}

/// Without line numbers, only an id that is repeated, or a cause that is missing, shows damage. The `end`
/// record may have any id.
std::string find_broken_link(const timeline& timeline) {
  const auto& files = timeline.files();
  if (std::ranges::all_of(files, &recording::has_line_numbers))
    return {};
  const bool has_start = find_mid_run_start(timeline) == nullptr;
  for (const auto& record : timeline.records()) {
    const auto& file = files[record.file];
    if (file.has_line_numbers || record.line == 0 || record.event == "end")
      continue;
    if (record.id != 0 && timeline.find(record.id) != &record)
      return fmt::format("{} is damaged: #{} is repeated", file.path, record.id);
    if (has_start && file.complete && record.cause != 0 && !timeline.cause_of(record) &&
        !is_from_last_handler(timeline, record))
      return fmt::format("{} is damaged: #{}, the cause of #{}, is missing", file.path, record.cause,
                         record.id);
  }
  return {};
}

std::string describe_gap(const recording& file) {
  return fmt::format("{} is damaged: {}", file.path, file.gap);
}

} // namespace

std::string find_missing_success(const history::operations& operations) {
  bool has_success = false;
  for (const auto& operation : operations) {
    if (operation.completion != history::completion::ok)
      continue;
    if (operation.kind == history::operation_kind::get || operation.kind == history::operation_kind::cas ||
        operation.result || !operation.applied)
      return {}; // the reply depends on the state
    has_success = true;
  }
  if (!has_success)
    return "no operation succeeded";
  const bool has_get =
      std::ranges::count(operations, history::operation_kind::get, &history::operation::kind) > 0;
  return has_get ? "no get succeeded" : "";
}

std::string find_missing_success(const client_history& clients) {
  const auto has_returned = [](const replay::observation& observed) {
    return observed.return_time != replay::observation::never_returned;
  };
  if (clients.has_other_commands && std::ranges::any_of(clients.observations, has_returned))
    return {};
  return find_missing_success(clients.operations);
}

std::string find_lost_records(const timeline& timeline) {
  for (const auto& file : timeline.files())
    if (!file.gap.empty())
      return describe_gap(file);
  return find_broken_link(timeline);
}

std::string find_damage(const recording& file) {
  if (!file.gap.empty())
    return describe_gap(file);
  if (!file.parse_error.empty())
    return file.path + " is damaged";
  return !file.complete && file.replica.empty() ? file.path + " is missing the end of the run" : "";
}

std::string find_damage(const timeline& timeline) {
  for (const auto& file : timeline.files())
    if (auto damage = find_damage(file); !damage.empty())
      return damage;
  return find_broken_link(timeline);
}

std::string find_gap(const timeline& timeline) {
  if (const auto* const file = find_mid_run_start(timeline))
    return file->path + " is missing the start of the run";
  if (const auto missing = missing_members(timeline.files()); !missing.empty())
    return "missing traces of " + missing;
  return find_damage(timeline);
}

} // namespace troupe::trace
