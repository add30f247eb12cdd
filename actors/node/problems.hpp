#pragma once
// How a node words what has gone wrong, and when it tells its application.

#include "actors/node/types.hpp"

#include <fmt/format.h>

#include <optional>

namespace troupe::actors {

/// Appends a problem to those of a status, unless it is empty.
inline void add_problem(std::string& problems, std::string_view problem) {
  problems.append(problems.empty() || problem.empty() ? "" : "; ").append(problem);
}

/// Returns what a status is compared by, to decide whether `on_status` is due.
inline node_status without_indexes(node_status status) {
  status.commit_index = status.applied_index = status.snapshot_index = 0;
  for (auto& [name, member] : status.members)
    member.applied_index = 0;
  return status;
}

/// Returns the last status of a node that stops.
inline node_status stopped(node_status status, std::string reason) {
  status.phase = node_phase::stopped;
  status.leader.clear();
  for (auto& [name, member] : status.members)
    member.is_reachable = false;
  status.problem = std::move(reason);
  return status;
}

/// Calls code of the user that does not change the state, and returns why that has failed. An exception must
/// not stop a node, because the same call would stop the others too.
std::optional<std::string> failure_of(std::string_view prefix, const auto& call) try {
  call();
  return std::nullopt;
} catch (const std::exception& error) {
  return fmt::format("{}{:.1000}", prefix, error.what());
} catch (...) {
  return fmt::format("{}an unknown exception", prefix);
}

} // namespace troupe::actors
