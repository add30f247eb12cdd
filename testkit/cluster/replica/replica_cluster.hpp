#pragma once
// The course's replica, as the program of a simulation.
//
//   replica_cluster cluster({.replicas = 3, .seed = 7});
//   cluster.on_send([&](replica_id from, std::string_view bytes) {
//     cluster.deliver(destination(bytes), std::string(bytes), cluster.now() + 50us);
//   });
//   cluster.start_all();
//   cluster.elect();
//
// The caller provides the network through `on_send` and `deliver`; course_cluster uses the simulated one, and
// adds clients.

#include "actors/json/codec.hpp"
#include "actors/replica.hpp"
#include "actors/state/key_value_store.hpp"
#include "testkit/cluster/checkers/request_checker.hpp"
#include "testkit/cluster/cluster_controls.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

namespace troupe::testkit {

struct replica_settings {
  actors::router_options router{.reply_overflow_bytes = 0}; ///< as in troupe-replica
  json::limits transport{};
  bool needs_hello = false; ///< whether replicas send `hello` at startup
  /// Creates the replicated state machine.
  state_machine_factory make_state = actors::make_key_value_store;
};

class replica_cluster final : public cluster_controls, simulated_program {
 public:
  using send_hook = std::function<void(replica_id from, std::string_view bytes)>;

  /// Starts no replicas. Throws `usage_error` for invalid options.
  explicit replica_cluster(simulation_options options, replica_settings settings = {});
  ~replica_cluster() override;
  simulation& internals() const override { return sim_; }
  const replica_settings& settings() const { return settings_; }

  /// Called synchronously with every encoded message that a replica sends.
  void on_send(send_hook hook) { on_send_ = std::move(hook); }
  /// Schedules a delivery. The message is lost if the replica is down at that time, or if it is paused and
  /// its socket buffer is full.
  void deliver(replica_id to, std::string bytes, instant when);
  /// Records a message that was dropped at its destination.
  void trace_drop(replica_id to, std::string_view bytes, std::string_view reason);

  /// The names that a replica knows.
  json::directory directory_of(replica_id self) const;

  // ---- inspection, between steps. These throw unless the replica is running.

  /// Returns a course replica's router.
  const actors::router& router(replica_id id, call_name call = "router") const;
  /// The state machine, including what recognizes duplicates.
  actors::wrapped_state& state(replica_id id, call_name call = "state") const {
    return router(id, call).state();
  }

 private:
  class transport;
  class process;

  std::unique_ptr<simulated_process> make_process(machine& host) override;
  void wipe_disk(machine& host) override { host.wipe(); }

  mutable simulation sim_;
  replica_settings settings_;
  send_hook on_send_;
  request_checker requests_;
};

} // namespace troupe::testkit
