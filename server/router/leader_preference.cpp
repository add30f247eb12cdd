#include "server/router/leader_preference.hpp"

#include "server/store/preferred_leaders.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

namespace troupe::router {

namespace {

using leader_rule = cluster::member_condition::leader_rule;

store::preferred_leaders preference_in(const state_machine& state) {
  return {state.cluster(), *state.keyspace().state().settings};
}

/// Returns the names that are preferred to the leader's, in order. Shards can share one list, so a shard
/// skips the names of other nodes, unless it has none of the listed ones.
std::vector<std::string_view> names_before_leader(const context& node) {
  const auto& members = node.state.cluster();
  const auto* const leader = members.find(node.soft_state.leader);
  if (leader == nullptr)
    return {};
  auto names = preference_in(node.state).names();
  const auto is_unknown = [&members](std::string_view name) { return members.find(name) == nullptr; };
  if (node.setup.topology == resp::topology::sharded && !std::ranges::all_of(names, is_unknown))
    std::erase_if(names, is_unknown);
  names.erase(std::ranges::find(names, leader->name), names.end());
  return names;
}

/// The part of `health_problem` that a node can judge by itself. Lag and broken links are relative: on a slow
/// network, each node would take itself for the one that is behind.
std::string local_problem(const resp::cluster_status::member& node) {
  const auto& report = node.last_report;
  if (report.is_draining.value)
    return "is draining or shutting down";
  if (node.disk != cluster::disk_level::ok)
    return "is low on disk space";
  if (report.is_memory_exhausted.value)
    return "is out of memory";
  if (!node.checksum_matches.value_or(true))
    return "has a different checksum";
  if (report.has_invalid_snapshot.value)
    return "cannot shorten its log";
  if (report.obstacle.value != cluster::restart_obstacle::none)
    return fmt::format("has a problem with its {}", to_string(report.obstacle.value));
  return {};
}

} // namespace

void leader_preference::check(const resp::cluster_status& status, wall_time log_time) {
  std::map<std::string, instant> healthy;
  for (const auto& node : status.members)
    if (health_problem(node, status).empty())
      healthy.insert(*healthy_.try_emplace(session_of(node), context_.now()).first);
  healthy_ = std::move(healthy);

  const auto names = names_before_leader(context_);
  const auto chosen = std::ranges::find_if(
      names, [&](std::string_view name) { return obstacle(name, status, log_time).empty(); });
  if (chosen != names.end() && context_.is_leader() && !is_shutting_down_) {
    context_.host.log(actors::log_level::info,
                      fmt::format("transferring leadership to the preferred leader {}", *chosen));
    // A write in this node's session would be sent to later leaders too, when the choice is out of date.
    writes_.send_without_session(cluster::by_node(cluster::request_transfer{std::string(*chosen)}));
    healthy_.clear(); // the next name must not be tried while this transfer is under way
  }
}

void leader_preference::update_penalty(const member& node) {
  constexpr duration shortest = std::chrono::minutes(2), longest = std::chrono::hours(24);
  const auto term = node.last_report.slow_term.value;
  if (term == term_number{} || term <= penalties_[node.name].term)
    return;
  auto& last = penalties_[node.name];
  // Without this, one incident a day would in the end leave no node fit to lead.
  const bool is_forgotten =
      context_.now() > last.end + std::max<duration>(last.length, std::chrono::hours(1));
  const auto length = is_forgotten ? shortest : std::clamp(2 * last.length, shortest, longest);
  last = {term, length, context_.now() + length};
}

duration leader_preference::remaining_penalty(const member& node) const {
  const auto found = penalties_.find(node.name);
  return found == penalties_.end() ? duration::zero()
                                   : std::max(found->second.end - context_.now(), duration::zero());
}

bool leader_preference::is_fit(const member& node, const resp::cluster_status& status) const {
  return health_problem(node, status).empty() && remaining_penalty(node) == duration::zero();
}

raft::leader_fitness leader_preference::fitness(const resp::node_status& status, bool is_slow_leader) const {
  const auto& members = status.cluster.members;
  // A load can be too short to count as a condition.
  const bool hands_over =
      status.cluster.condition.leadership() == leader_rule::hands_over || context_.state.loading();
  raft::leader_fitness result{.is_unfit = hands_over, .must_hand_over = hands_over || is_slow_leader};
  for (const auto& node : status.cluster.endpoints) {
    const auto known = std::ranges::find(members, node.id, &member::id); // none is, until the data is loaded
    if (node.id == status.cluster.id) // Raft has its own backoff in place of the penalty
      result.is_unfit |= known != members.end() && !local_problem(*known).empty();
    else if (known == members.end() ? node.condition.serves_clients() : known->is_fit_to_lead)
      result.successors.push_back(node.id);
  }
  if (hands_over && result.successors.empty()) // a full or draining node at least serves reads
    for (const auto& node : members)
      if (node.id != status.cluster.id && node.condition.serves_clients())
        result.successors.push_back(node.id);
  for (const auto preference = preference_in(context_.state); const auto name : preference.names())
    if (const auto* const node = context_.state.cluster().find(name);
        node && std::ranges::count(result.successors, node->id) > 0) {
      result.preferred = node->id;
      break;
    }
  return result;
}

std::string leader_preference::explain(const resp::cluster_status& status, wall_time log_time) const {
  std::vector<std::string> reasons;
  for (const auto name : names_before_leader(context_)) {
    const auto reason = obstacle(name, status, log_time);
    reasons.push_back(fmt::format("{} {}", name, reason.empty() ? "is ready to take over" : reason));
  }
  return fmt::format("{}", fmt::join(reasons, "; "));
}

void leader_preference::on_peer_draining(replica_id peer) {
  if (const auto* const node = context_.state.cluster().find(peer))
    if (const auto reset = preference_in(context_.state).backoff_reset(node->name))
      writes_.add_own(cluster::by_node(cluster::change_settings{{*reset}}));
}

std::string leader_preference::session_of(const member& node) const {
  const auto* const known = context_.state.cluster().find(node.name);
  return known == nullptr ? std::string() : known->session;
}

/// Says what makes the node unfit to lead, as the rest of a sentence about it. Empty if nothing does.
std::string leader_preference::health_problem(const member& node, const resp::cluster_status& status) const {
  const auto& report = node.last_report;
  if (node.role != resp::member_role::voter && node.condition.is_reachable())
    return "is not a voter yet";
  if (node.condition.leadership() != leader_rule::fit)
    return std::string(node.condition.description());
  if (auto problem = local_problem(node); !problem.empty())
    return problem;
  if (std::min(report.applied, report.stored) < status.recent_index) // `stored` can be two seconds old
    return "has not caught up";
  for (const auto& [from, to] : status.broken_links)
    if (from == node.name || to == node.name)
      return fmt::format("has a broken link with {}", from == node.name ? to : from);
  return {};
}

/// Says why the listed node cannot take over now, as the rest of a sentence about it. Empty if it can.
std::string leader_preference::obstacle(std::string_view name, const resp::cluster_status& status,
                                        wall_time log_time) const {
  using namespace std::chrono;
  const auto node = std::ranges::find(status.members, name, &member::name);
  if (node == status.members.end())
    return "is not a member";
  if (auto problem = health_problem(*node, status); !problem.empty())
    return problem;
  if (const auto wait = remaining_penalty(*node); wait > wait.zero())
    return fmt::format("must wait {} s, because it has been too slow as the leader",
                       ceil<seconds>(wait).count());
  const auto preference = preference_in(context_.state);
  if (const auto end = std::max(preference.pause_end(), preference.backoff_end(name)); log_time < end)
    return fmt::format("must wait {} s, because {}",
                       ceil<seconds>(milliseconds(end.ms - log_time.ms)).count(),
                       end == preference.pause_end() ? "an operator has moved the leader"
                                                     : "the last transfer to it failed or was undone");
  const auto delay = context_.setup.options.preferred_leader_delay;
  if (const auto since = healthy_.find(session_of(*node));
      since == healthy_.end() || context_.now() < since->second + delay)
    return fmt::format("must first stay healthy for {} s", ceil<seconds>(delay).count());
  return {};
}

} // namespace troupe::router
