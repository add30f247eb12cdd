// Checks that the state of a virtual cluster allows a call.

#include "testkit/cluster/simulation/virtual_cluster.hpp"

namespace troupe::testkit {

const virtual_node& virtual_cluster::find(replica_id id, call_name call) const {
  check_replica(id, nodes_.size(), call);
  return nodes_[id.value];
}

virtual_node& virtual_cluster::find(replica_id id, call_name call) {
  check_replica(id, nodes_.size(), call);
  return nodes_[id.value];
}

actors::actor_group& virtual_cluster::running_node(replica_id id, call_name call) const {
  const auto& node = find(id, call);
  if (!node.actors())
    throw_usage_error(
        call,
        fmt::format("{} is {}{}", to_string(id), node.process ? "waiting to join its cluster" : "not running",
                    violations_.empty() ? "" : "; the first violation is " + violations_.front()));
  return *node.actors();
}

virtual_node& virtual_cluster::controlled_node(replica_id id, call_name call) {
  check_may_control(call);
  return find(id, call);
}

virtual_node& virtual_cluster::stopped_node(replica_id id, call_name call) {
  auto& node = controlled_node(id, call);
  if (node.process)
    throw_usage_error(call, fmt::format("{} is running; call crash or shut_down first", to_string(id)));
  return node;
}

void virtual_cluster::check_may_control(call_name call) const {
  check_usage(caller_ != caller::actor, "a hook or a state machine cannot call this; use schedule_at", call);
}

void virtual_cluster::check_may_run(call_name call) const {
  constexpr std::size_t max_nested_steps = 100; // protects the stack
  check_may_control(call);
  check_usage(caller_ == caller::test, "a callback of after_steps cannot call this; use schedule_at", call);
  check_usage(nested_steps_ < max_nested_steps, "too many callbacks are running the cluster at once", call);
}

instant virtual_cluster::deadline_after(duration interval, call_name call) const {
  check_may_run(call);
  check_duration("the time", interval, {}, max_virtual_time - now().since_start, call);
  return now() + interval;
}

void virtual_cluster::check_durable(call_name call) const {
  check_usage(options_.durable, "the replicas have no disks; set the option durable", call);
}

void virtual_cluster::check_members(const raft::configuration& config, call_name call) const {
  for (const auto* const list : {&config.voters, &config.learners})
    for (const auto member : *list)
      if (node_of(member) == no_replica) {
        check_replica(member, nodes_.size(), call);
        throw_usage_error(call,
                          fmt::format("no node has the id {} any more; see member_of", to_string(member)));
      }
}

} // namespace troupe::testkit
