#include "server/resp/monitoring/problems.hpp"

#include "server/resp/monitoring/readiness.hpp"
#include "server/resp/monitoring/shard_summary.hpp"
#include "server/resp/server_state.hpp"
#include "server/resp/topology/slot_router.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

/// How long a write may wait before it counts as stalled, and how long a refusal is reported.
constexpr std::chrono::seconds problem_window{5};

constexpr std::string_view draining_reason = "the node is draining: CONFIG SET draining no ends that";

/// The cases are in the order of `unready_reason`. The remaining ones do not make writes fail.
problem unready_problem(const cluster_status& status, std::string reason) {
  const auto self = std::ranges::find(status.members, status.id, &cluster_status::member::id);
  if (!status.condition.error().empty() || self == status.members.end() || self->role == member_role::joining)
    return {std::move(reason), write_failure::not_serving, health::unavailable};
  if (!has_leader_contact(status, *self))
    return {std::move(reason), write_failure::no_leader, health::unavailable};
  if (status.condition == cluster::member_condition::catching_up)
    return {std::move(reason), write_failure::not_serving};
  if (status.is_forming)
    return {std::move(reason), write_failure::forming};
  return {std::move(reason)};
}

/// Empty if writes make progress.
std::string stall_reason(const cluster_status& status) {
  if (status.is_commit_stalled)
    return "the leader cannot commit: a majority has stopped storing entries";
  if (status.longest_write_wait < problem_window)
    return {};
  return fmt::format(
      "a write has waited for {} s: a disk, a link or a script may be stuck, or the cluster overloaded",
      status.longest_write_wait / std::chrono::seconds(1));
}

void add_member_problems(const cluster_status& status, const cluster_status::member& member,
                         std::vector<problem>& problems) {
  const auto add = [&](std::string_view text) {
    problems.push_back({fmt::format("{} {}", member.name, text)});
  };
  if (member.role == member_role::joining && member.condition.is_reachable() &&
      member.condition.error().empty())
    add("is still joining");
  else if (!member.condition.is_ready())
    problems.push_back({describe_condition(status, member)});
  if (member.disk != cluster::disk_level::ok)
    add(member.disk == cluster::disk_level::low ? "is low on disk space"
                                                : "has a full disk: enlarge its volume. Or delete data, and "
                                                  "if it stays full while all others are "
                                                  "healthy, restart it with an empty directory");
  if (!member.checksum_matches.value_or(true))
    add("has a different checksum");
  if (member.last_report.has_invalid_snapshot.value)
    add("cannot shorten its log: its snapshot has failed its verification");
  if (const auto obstacle = member.last_report.obstacle.value; obstacle != cluster::restart_obstacle::none)
    add(fmt::format("{}: see its log about its {}", consequence_of(obstacle), to_string(obstacle)));
}

/// Errors can have a cause that the status does not show, such as one write that is too large for the memory
/// that is left, or a condition that comes and goes between two samples.
void add_recent_refusals(server_state& server, std::vector<problem>& problems) {
  for (const auto& [code, failure] :
       {std::pair{"OOM", write_failure::maxmemory}, std::pair{"NOSPACE", write_failure::disk_space},
        std::pair{"TIMEOUT", write_failure::stalled}}) {
    const auto time = server.recorder().last_error_time(code);
    if (time && server.now() - *time < problem_window &&
        std::ranges::count(problems, std::optional(failure), &problem::failure) == 0)
      problems.push_back(
          {fmt::format("commands failed with {} in the last {} s", code, problem_window.count()), failure});
  }
}

/// What the loss or the replacement of a shard has left for the operator to decide.
void add_recovery_problems(const cluster::shard_state& state, std::vector<problem>& problems) {
  for (const auto& entry : state.directory)
    if (const auto slots = state.recovery.rivals.slots_of(entry.name); !slots.empty())
      problems.push_back(
          {fmt::format(
               "shard {} claims {} hash slots of this shard too, beginning with {}, so this shard does not "
               "serve them: stop one of the two, and remove it with CLUSTER FORGET NAME FORCE",
               entry.name, count_slots(slots), slots.front().first),
           write_failure::not_serving, health::unavailable});
  if (const auto* const copy = state.kept_copy())
    problems.push_back(
        {fmt::format("this shard keeps a copy of slot {0} from shard {1}, which may be the last or "
                     "an outdated one: restore the lost shard, or decide with CLUSTER SETSLOT {0} "
                     "NODE {2} FORCE to serve it, or STABLE FORCE to discard it",
                     copy->slot, copy->source, state.name)});
}

/// None of these affects readiness: slots are assigned after the nodes have become ready.
void add_shard_problems(server_state& server, std::vector<problem>& problems) {
  const auto* const view = server.node().shards().get();
  const auto& state = own_shard_state(view);
  if (state.has_left && !state.stored_slots().empty())
    return problems.push_back({"this shard was removed by force, and no longer serves its slots",
                               write_failure::not_serving, health::unavailable});
  if (state.has_left)
    return problems.push_back({"this shard has left its cluster"});
  if (state.name.empty())
    return problems.push_back(
        {"this node does not know the owners of the slots yet", write_failure::not_serving});
  if (const auto unassigned = count_slots(state.table.slots_of({})); unassigned > 0)
    problems.push_back({fmt::format("{} hash slots have no owner{}", unassigned,
                                    state.is_serving ? "" : ", so this shard serves no keys yet"),
                        state.is_serving ? std::nullopt : std::optional(write_failure::not_serving)});
  for (const auto& other : std::span(view->shards).subspan(1))
    if (!other.is_reachable)
      problems.push_back({fmt::format("shard {} is unreachable or has no leader", other.name)});
  const auto* const move = released_move(&state);
  const auto* const target = move ? view->find(move->target) : nullptr;
  if (target != nullptr && (server.time_released() >= problem_window || !target->is_reachable))
    problems.push_back(
        {fmt::format("slot {} is unavailable until shard {} confirms that it has taken it over", move->slot,
                     move->target),
         write_failure::stalled, health::unavailable});
  add_recovery_problems(state, problems);
}

} // namespace

std::vector<problem> find_problems(const cluster_status& status) {
  std::vector<problem> problems;
  if (auto reason = unready_reason(status); !reason.empty())
    problems.push_back(unready_problem(status, std::move(reason)));
  if (auto reason = stall_reason(status); !reason.empty() && overall_health(problems) != health::unavailable)
    problems.push_back({std::move(reason), write_failure::stalled});
  if (auto reason = write_limit_reason(status); !reason.empty())
    problems.push_back({std::move(reason), status.disk == cluster::disk_level::ok
                                               ? write_failure::maxmemory
                                               : write_failure::disk_space});
  for (const auto& member : status.members)
    add_member_problems(status, member, problems);
  for (const auto& [from, to] : status.broken_links)
    problems.push_back({fmt::format("the link {} -> {} is broken", from, to)});
  std::stable_partition(problems.begin(), problems.end(),
                        [](const problem& found) { return found.failure.has_value(); });
  return problems;
}

std::vector<problem> find_problems(server_state& server) {
  auto problems = find_problems(server.node().get_cluster_status());
  if (server.settings().is_draining)
    problems.push_back({std::string(draining_reason)});
  if (server.settings().is_shard() && !server.node().loading())
    add_shard_problems(server, problems);
  for (const auto& text : server.process_problems())
    problems.push_back({text});
  if (server.is_paused(true))
    problems.push_back({"CLIENT PAUSE holds back writes", write_failure::paused});
  if (server.connections().size() >= server.settings().max_clients)
    problems.push_back(
        {"the node has reached maxclients: new connections are refused", write_failure::maxclients});
  if (overall_health(problems) != health::unavailable)
    add_recent_refusals(server, problems);
  std::stable_partition(problems.begin(), problems.end(),
                        [](const problem& found) { return found.failure.has_value(); });
  return problems;
}

std::string unready_reason(server_state& server) {
  return server.settings().is_draining ? std::string(draining_reason)
                                       : unready_reason(server.node().get_cluster_status());
}

health overall_health(std::span<const problem> problems) {
  auto worst = health::healthy;
  for (const auto& found : problems)
    worst = std::max(worst, found.severity);
  return worst;
}

} // namespace troupe::resp
