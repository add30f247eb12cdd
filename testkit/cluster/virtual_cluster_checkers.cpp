// Passes the events of a virtual cluster to its invariant checkers.

#include "testkit/cluster/checkers/agreement_checker.hpp"
#include "testkit/cluster/virtual_cluster.hpp"

#include <utility>

namespace troupe::testkit {

virtual_cluster::checker_set virtual_cluster::make_checkers() {
  const auto replicas = options_.replicas;
  const violation_handler report = [this](std::string violation) { add_violation(std::move(violation)); };
  const auto has_entry = [this](replica_id id, log_index index, term_number term) {
    return id.value < nodes_.size() && find(id).storage.contains(index, term);
  };
  return {.elections{replicas, raft_checker_, report},
          .leases{replicas, options_.raft.election_timeout_min,
                  [this](replica_id id) { return router_lease_expiry(find(id)); }, report},
          .commits{log_index{options_.committed.size()}, raft_checker_, has_entry, report},
          .storage{replicas, options_.raft.election_timeout_max, report},
          .requests{replicas, raft_checker_, report}};
}

replica_view virtual_cluster::view_of(const node_state& node, const raft::core& core) const {
  return {node.id, core, node.storage, node.clock, now()};
}

void virtual_cluster::check_start(const node_state& node) {
  const auto replica = view_of(node, core(node.id));
  checkers_.storage.on_start(replica);
  checkers_.elections.on_start(replica);
  checkers_.requests.on_start(replica);
  raft_checker_.on_start(replica.core);
}

void virtual_cluster::check_step(const node_state& node, const raft::core& core,
                                 const raft::effects& effects) {
  if (auto violation = raft_checker_.observe(core, effects))
    add_violation(std::move(*violation));
  const auto replica = view_of(node, core);
  checkers_.elections.on_step(replica);
  checkers_.commits.on_step(replica, effects);
  checkers_.storage.on_step(replica);
  checkers_.leases.on_step(replica, effects);
  if (const auto* instance = find_replica(node)) // null in the first step, which runs during construction
    checkers_.requests.check_mailboxes(node.id, instance->depths());
}

void virtual_cluster::check_message(const node_state& node, replica_id to, const peer_message& message) {
  const auto replica = view_of(node, core(node.id));
  checkers_.storage.on_send(replica, to, message);
  checkers_.leases.on_send(replica, to, message);
  checkers_.elections.on_send(replica, to, message);
  checkers_.commits.on_send(replica, to, message);
  if (on_message_)
    on_message_(node.id, to, message);
}

void virtual_cluster::check_idle() {
  for (const auto& node : nodes_)
    if (node.process && !node.paused)
      checkers_.requests.check_idle(node.id, router(node.id));
}

/// Returns the expiry of the router's read lease in true time, or the distant past if it has none.
instant virtual_cluster::router_lease_expiry(const node_state& node) const {
  const auto* instance = find_replica(node);
  // A non-empty mailbox (as during a pause) may contain a lease revocation, which the router would process
  // before any new read.
  const auto expiry =
      instance && instance->depths().router == 0 ? instance->router().lease_until() : std::nullopt;
  return expiry ? node.clock.from_local(*expiry) : instant{duration::min()};
}

void virtual_cluster::add_violation(std::string violation) {
  constexpr std::size_t max_violations = 100; // later ones are mostly consequences of the first
  if (options_.recorder)
    options_.recorder->record_violation("", violation, now());
  if (violations_.size() < max_violations)
    violations_.push_back(std::move(violation));
}

void virtual_cluster::compare_replicas() {
  std::vector<replica_state> replicas;
  for (auto id : ids_)
    if (running(id)) // a paused replica may not have applied all committed entries
      replicas.push_back({core(id), paused(id) ? std::nullopt : std::optional(state(id).checksum())});
  check_agreement(replicas, [this](std::string violation) { add_violation(std::move(violation)); });
}

} // namespace troupe::testkit
