#pragma once

#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/node/simulated_application.hpp"

namespace troupe::testkit::chaos {

/// Runs the actions of a schedule, each as an actor of its client, and the final check. The actors refer to
/// this object, so it must outlive the cluster.
class action_clients {
 public:
  explicit action_clients(const node_schedule& plan)
      : plan_(plan), action_(plan.action), final_check_(plan.final_check) {}

  void run(node_cluster& cluster, const planned_request& action);
  /// Call when the faults have ended. Lets the clients finish, runs the final check, and ends all actors.
  void finish(node_cluster& cluster);

  std::map<std::size_t, std::string> first_messages; ///< by action, if the schedule wants them

 private:
  actor_scheduler::process& spawn(actor_scheduler& scheduler, replica_id client, std::string name,
                                  std::function<void(caf::event_based_actor*)> body,
                                  std::string* first_message = nullptr);

  const node_schedule& plan_;
  action_function action_; ///< each run has its own copy of these two
  final_check_function final_check_;
  shared_models models_;
  std::deque<random_source> random_sources_;
  std::map<replica_id, actor_scheduler::process*> clients_;
};

} // namespace troupe::testkit::chaos
