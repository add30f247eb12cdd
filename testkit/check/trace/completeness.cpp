#include "testkit/check/trace/completeness.hpp"

#include <algorithm>

namespace troupe::trace {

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

std::string find_damage(const recording& file) {
  if (!file.parse_error.empty())
    return file.path + " is damaged";
  return !file.complete && file.replica.empty() ? file.path + " is missing the end of the run" : "";
}

std::string find_damage(const timeline& timeline) {
  for (const auto& file : timeline.files())
    if (auto damage = find_damage(file); !damage.empty())
      return damage;
  return {};
}

std::string find_gap(const timeline& timeline) {
  if (const auto* const file = find_mid_run_start(timeline))
    return file->path + " is missing the start of the run";
  if (const auto missing = missing_members(timeline.files()); !missing.empty())
    return "missing traces of " + missing;
  return find_damage(timeline);
}

} // namespace troupe::trace
