#pragma once
// How a node words what has gone wrong, and when it tells its application.

#include "actors/node/types.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <expected>
#include <stdexcept>

namespace troupe::actors {

/// The beginnings of two reasons why a node stops, and of a problem that stops none.
inline constexpr std::string_view replies_differ = "this node's replies differ from the acknowledged ones";
inline constexpr std::string_view program_is_older = "this program is older than its cluster";
inline constexpr std::string_view no_majority_agrees = "no majority of the members has had the same replies";
inline constexpr std::string_view replies_are_disputed = "this node's replies differ from those of";

/// See `node_view::holds_writes`.
inline constexpr std::string_view restore_is_unshared =
    "the restored data is on one disk only, so writes wait until other members have joined with empty "
    "directories. To do without those that are missing, take them out of this node's initial_cluster";

/// Says which entries are meant.
inline std::string in_entries(std::string_view problem, log_index after, log_index last) {
  return fmt::format("{}, between the indexes {} and {} of the log", problem, after.value + 1, last.value);
}

/// Appends a sentence to a problem, unless that sentence is empty.
inline std::string with_sentence(std::string problem, std::string_view sentence) {
  if (!sentence.empty())
    problem.append(problem.ends_with('.') ? " " : ". ").append(sentence);
  return problem;
}

/// @param unreadable_entry  the result of `node_state::unreadable_entry`
inline std::runtime_error differing_replies_error(log_index after, log_index last,
                                                  std::string_view unreadable_entry) {
  return std::runtime_error(with_sentence(
      with_sentence(in_entries(replies_differ, after, last), unreadable_entry),
      "Start the program that most members ran when those entries were written. If the other members still "
      "serve, they have every acknowledged write: use theirs, even if it is newer, and if that stops too, an "
      "empty directory. A program that changes apply must raise node_options.version, and keep the old "
      "behaviour while context.version is lower. If no program can replay the log, apply is not "
      "deterministic: stop all nodes, and restore the result of load_directory that has the highest term and "
      "index, after clearing its problem"));
}

inline std::runtime_error older_program_error(std::uint32_t program, std::uint32_t cluster) {
  return std::runtime_error(fmt::format(
      "{0}: node_options.version is {1}, but the cluster has version {2}. Start a program of version "
      "{2} or later on the same directory",
      program_is_older, program, cluster));
}

inline std::runtime_error unloadable_snapshot_error(std::string_view sender, log_index index,
                                                    std::string_view error) {
  return std::runtime_error(fmt::format(
      "cannot load the snapshot that {0} has sent for index {1} ({2}), so this node has kept its log. If {0} "
      "runs a program that saves a new format before context.version has risen, start that program here too, "
      "or transfer the leadership to a member that runs this one",
      sender, index.value, error));
}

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
inline node_status stopped(node_status status, std::string_view reason) {
  status.phase = node_phase::stopped;
  status.leader.clear();
  for (auto& [name, member] : status.members)
    member.is_reachable = false;
  status.problem = printable(reason, reason.size());
  return status;
}

/// Calls code of the user that does not change the state, and fails if that throws. An exception must
/// not stop a node, because the same call would stop the others too.
std::expected<void, std::string> try_call(std::string_view prefix, const auto& call) try {
  call();
  return {};
} catch (const std::exception& error) {
  return std::unexpected(fmt::format("{}{}", prefix, printable(error.what(), 1'000)));
} catch (...) {
  return std::unexpected(fmt::format("{}an unknown exception", prefix));
}

} // namespace troupe::actors
