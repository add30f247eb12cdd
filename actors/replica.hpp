#pragma once
// The course replica, with any state machine and storage. Unstable.

#include "actors/actor_group.hpp"
#include "actors/network.hpp"
#include "actors/raft_helpers/commit_queue.hpp"
#include "actors/router.hpp"
#include "actors/state/exactly_once.hpp"
#include "actors/state/key_value_store.hpp"

#include <memory>

namespace troupe::actors {

/// What a replica is made of.
struct replica_setup {
  replica_id self;
  raft::configuration members; ///< initial configuration; the log overrides it
  replica_transport& transport;
  storage* disk = nullptr; ///< outlives the replica
  actors::host host = {};
  raft::options raft = {};
  router_options router = {};
  step_observer after_step = nullptr;
  /// Creates the replicated state machine.
  state_machine_factory make_state = make_key_value_store;
  std::size_t commit_window_bytes = commit_queue::default_window_bytes;
};

/// The four actors of one replica. If one ends before `stop`, for any reason, all do, and `host.fatal` is
/// called.
class replica : public actor_group {
 public:
  /// Spawns and starts the four actors, on a loop or in a `caf::actor_system`. The storage and the transport
  /// must outlive the actors, which exit some time after `stop`.
  /// @throws std::invalid_argument if `setup` is incomplete or invalid
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  replica(spawner where, replica_setup setup);

  /// Passes a message from the transport to the network actor.
  void receive(std::string bytes);

  const replica_handles& handles() const { return *handles_; }
  /// See `inspect`.
  const actors::router& router() const { return inspect<actors::router>(actor_kind::router); }

 private:
  replica(spawner where, replica_setup& setup, std::unique_ptr<exactly_once> state,
          std::shared_ptr<replica_handles> handles);

  std::shared_ptr<replica_handles> handles_;
};

} // namespace troupe::actors
