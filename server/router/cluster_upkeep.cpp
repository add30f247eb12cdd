#include "server/router/cluster_upkeep.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

/// Proposes the peer addresses that have changed. If a member advertises no host, nodes may observe different
/// addresses for it. So only the leader updates followers, and only the first reachable follower updates the
/// leader.
void cluster_upkeep::update_addresses() {
  const auto leader = context_.soft_state.leader;
  const auto& members = context_.state.cluster().members();
  // A leader that advertises no host does not know its own address.
  const auto first = std::find_if(members.begin(), members.end(), [&](const auto& node) {
    return node.id != leader && (node.id == context_.self() || !members_.observed_address(node.id).empty());
  });
  const bool updates_leader = first != members.end() && first->id == context_.self();
  for (const auto& node : members)
    if (node.id == leader ? updates_leader : context_.is_leader())
      if (auto address = members_.observed_address(node.id); !address.empty() && address != node.address)
        writes_.add_own(cluster::update_address{node.id, std::move(address)});
}

/// On the leader, proposes a comparison of checksums if the interval has passed and there are new entries
/// since the last one.
void cluster_upkeep::request_checksum_if_due() {
  const auto& state = context_.state;
  const auto interval = context_.setup.options.checksum_interval;
  const auto index = state.last_checksum().index;
  // Followers keep the time too, so that frequent elections do not postpone the comparison forever.
  if (std::exchange(timed_checksum_, index) != index || state.is_hashing())
    checksum_at_ = context_.now();
  if (interval == duration::zero() || context_.now() < checksum_at_ + interval || !context_.is_leader() ||
      state.cluster().members().size() < 2 || state.applied() == index)
    return;
  checksum_at_ = context_.now();
  writes_.add_own(cluster::by_node(cluster::request_checksum{.takes_snapshot = false}));
}

void cluster_upkeep::propose_initial_settings() {
  if (are_initial_settings_settled_)
    return;
  const auto& wanted = context_.setup.options.initial_settings;
  const auto& values = context_.state.keyspace().state().settings->values();
  if (!std::ranges::all_of(wanted, [&](const auto& setting) { return values.contains(setting.name); }))
    return writes_.add_own(cluster::by_node(cluster::change_settings{wanted, true}));
  if (!context_.has_session()) // this node may be replaying older values
    return;
  are_initial_settings_settled_ = true;
  for (const auto& [name, value] : wanted)
    if (values.at(name) != value)
      context_.host.log(actors::log_level::warning,
                        fmt::format("ignoring --{0} {1}: the cluster uses {2}; change it with CONFIG SET {0}",
                                    name, value, values.at(name)));
}

/// Uses the last report of an absent member. A member without a report may be the smallest, so it counts with
/// the current setting, which then can only fall.
void cluster_upkeep::propose_node_memory() {
  const auto current = context_.state.keyspace().state().settings->node_memory();
  const auto smallest = members_.smallest_memory(current).value_or(current);
  if (smallest <= INT64_MAX && smallest != current)
    writes_.add_own(cluster::by_node(
        cluster::change_settings{{{std::string(store::node_memory_setting), std::to_string(smallest)}}}));
}

} // namespace troupe::router
