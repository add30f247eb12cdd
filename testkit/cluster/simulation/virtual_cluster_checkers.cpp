// Passes the events of a virtual cluster to its invariant checkers.

#include "protocol/quote.hpp"
#include "testkit/cluster/simulation/virtual_cluster.hpp"

#include <algorithm>
#include <utility>

namespace troupe::testkit {

virtual_cluster::checker_set virtual_cluster::make_checkers() {
  const violation_handler report = [this](std::string violation) { add_violation(std::move(violation)); };
  const auto lease_expiry = [this](replica_id member) {
    const auto id = node_of(member);
    return id == no_replica ? instant{duration::min()} : router_lease_expiry(find(id));
  };
  return {.elections{raft_checker_, report},
          .leases{options_.raft.election_timeout_min, lease_expiry, report},
          .commits{log_index{options_.committed.size()}, raft_checker_,
                   std::bind_front(&virtual_cluster::has_stored, this), report},
          .storage{options_.raft.election_timeout_max * options_.raft.max_timeout_scale, report}};
}

bool virtual_cluster::has_stored(replica_id member, log_index index, term_number term) const {
  if (const auto id = node_of(member); id != no_replica && find(id).storage.durable.contains(index, term))
    return true;
  const auto [first, last] = lost_storage_.equal_range(member);
  return std::any_of(first, last, [&](const auto& lost) { return lost.second.contains(index, term); });
}

replica_view virtual_cluster::view_of(const virtual_node& node, const raft::core& core) const {
  return {node.member, core, node.storage.durable, node.clock, now()};
}

void virtual_cluster::check_start(const virtual_node& node) {
  if (!options_.checks_raft)
    return;
  const auto replica = view_of(node, core(node.id));
  if (node.is_alive) // otherwise its power has failed while it was recovering
    checkers_.storage.on_start(replica);
  checkers_.elections.on_start(replica);
  raft_checker_.on_start(replica.core);
}

void virtual_cluster::after_step(virtual_node& node, const raft::core& core, const raft::effects& effects) {
  ++steps_;
  if (options_.checks_raft) {
    if (auto violation = raft_checker_.observe(core, effects))
      add_violation(std::move(*violation));
    const auto replica = view_of(node, core);
    checkers_.elections.on_step(replica);
    checkers_.commits.on_step(replica, effects);
    checkers_.storage.on_step(replica);
    checkers_.leases.on_step(replica, effects);
  }
  if (effects.input_error)
    node.last_rejection = effects.input_error;
  call_hook(on_step_, node.id, effects);
  if (node.clock_jumped && effects.next_deadline != never)
    schedule_tick(node, node.clock.from_local(effects.next_deadline));
  if (!effects.write.empty())
    schedule_flush(node);
}

void virtual_cluster::check_message(const virtual_node& node, replica_id to, const peer_message& message) {
  if (!options_.checks_raft)
    return;
  const auto replica = view_of(node, core(node.id));
  checkers_.storage.on_send(replica, to, message);
  checkers_.leases.on_send(replica, to, message);
  checkers_.elections.on_send(replica, to, message);
  checkers_.commits.on_send(replica, to, message);
  call_hook(on_message_, node.member, to, message);
}

void virtual_cluster::add_violation(std::string violation) {
  constexpr std::size_t max_violations = 100;         // later ones are mostly consequences of the first
  violation = printable(violation, violation.size()); // it may quote an exception
  trace_violations({violation});
  if (violations_.size() < max_violations)
    violations_.push_back(std::move(violation));
}

} // namespace troupe::testkit
