#pragma once
// Chaos runs of nodes. The members of their schedule are described in replica_chaos.hpp.

#include "testkit/cluster/chaos/node_faults.hpp"

namespace troupe::testkit::chaos {

using node_fault = fault<node_fault_kind>;

struct node_schedule {
  std::uint64_t seed = 0;
  cluster_setup setup{};
  duration fault_phase{0};
  std::vector<node_fault> faults{};
  std::vector<planned_request> requests{};
  bool has_custom_state = false; ///< the state machine must get only the commands of `requests`
  bool has_mistake = false;      ///< in the program to which nodes are upgraded; see mistakes.hpp
  /// If set, no other member has a lasting fault, and the others must make progress; see troubled_member.hpp.
  replica_id troubled = no_replica;
  replica_id loaded = no_replica; ///< if set, it gets a steady stream of writes; see sustained_load.hpp
  action_function action{};       ///< runs for each request that has no command; see action_clients.hpp
  final_check_function final_check{};
  bool describes_actions = false, counts_replies = false; ///< these fill in the `run_result`

  bool has_own_actors() const { return setup.on_start || action || final_check; }
  std::string describe() const;
  static std::string describe(const planned_request& request);
  run_result run(const event_logger& logger, trace::recorder* recorder) const;
};

/// Plans a run with the key-value store.
/// @param has_upgrades  whether some runs begin with a previous version
node_schedule generate_node_schedule(std::uint64_t seed, const schedule_options& options = {},
                                     bool has_upgrades = true);

} // namespace troupe::testkit::chaos
