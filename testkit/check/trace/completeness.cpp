#include "testkit/check/trace/completeness.hpp"

#include <algorithm>

namespace troupe::trace {

bool has_success(const client_history& clients) {
  return std::ranges::count(clients.operations, history::completion::ok, &history::operation::completion) >
             0 ||
         std::ranges::any_of(clients.observations, [](const replay::observation& observed) {
           return observed.return_time != replay::observation::never_returned;
         });
}

std::string find_damage(const timeline& timeline) {
  for (const auto& file : timeline.files()) {
    if (!file.parse_error.empty())
      return file.path + " is damaged";
    if (!file.complete && file.replica.empty())
      return file.path + " is missing the end of the run";
  }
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
