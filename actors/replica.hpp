#pragma once
// A node that speaks the course's protocol.

#include "actors/network.hpp"
#include "actors/router.hpp"
#include "actors/runtime/commit_queue.hpp"
#include "actors/runtime/node.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace troupe::actors {

using state_machine_factory = std::function<std::unique_ptr<state_machine>()>;
/// Creates the default state machine; see key_value_store.hpp.
std::unique_ptr<state_machine> make_key_value_store();

struct replica_setup {
  replica_id self;
  raft::configuration members; ///< initial configuration; the log overrides it
  actors::transports transports;
  storage* disk = nullptr; ///< outlives the replica
  actors::host host;
  raft::options raft = {};
  router_options router = {};
  step_observer after_step = nullptr;
  /// Creates the replicated state machine.
  state_machine_factory make_state = make_key_value_store;
  std::size_t commit_window_bytes = commit_queue::default_window_bytes;
};

class replica : public node {
 public:
  /// Spawns and starts the four actors.
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  replica(caf::actor_system& system, replica_setup setup)
      : replica(system, setup, std::make_shared<replica_handles>()) {}

  /// Passes a message from the transport to the network actor.
  void receive(std::string bytes);
  /// Delivers a message from a replica in the same process, without validation.
  void receive(raft::received message);
  void receive(std::vector<client_request> requests);

  const replica_handles& handles() const { return *handles_; }
  /// See `inspect`.
  const actors::router& router() const { return inspect<actors::router>(actor_kind::router); }

 private:
  replica(caf::actor_system& system, replica_setup& setup, std::shared_ptr<replica_handles> handles);

  std::shared_ptr<replica_handles> handles_;
};

} // namespace troupe::actors
