#pragma once
// A replica with any state machine, transport and storage. With the JSON transport, it is the course replica,
// and with TCP and a disk, it is a `troupe::node`. Unstable.

#include "actors/actor_group.hpp"
#include "actors/network.hpp"
#include "actors/raft_helpers/commit_queue.hpp"
#include "actors/router.hpp"
#include "actors/state/key_value_store.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace troupe::actors {

/// What a replica is made of.
struct replica_setup {
  replica_id self;
  raft::configuration members; ///< initial configuration; the log overrides it
  actors::transports transports;
  storage* disk = nullptr; ///< outlives the replica
  actors::host host = {};
  raft::options raft = {};
  router_options router = {};
  step_observer after_step = nullptr;
  /// Creates the replicated state machine.
  state_machine_factory make_state = make_key_value_store;
  std::size_t commit_window_bytes = commit_queue::default_window_bytes;
};

/// What the replica of a `troupe::node` needs besides a `replica_setup` whose transport is a `node_port`.
struct node_setup {
  spawner router_thread;               ///< no other actor runs code of the state machine
  std::unique_ptr<exactly_once> state; ///< in its initial state; replaces `replica_setup::make_state`
  duration max_call_time;              ///< a leader whose state machine takes longer for one call steps down
};

/// The four actors of one replica. If one ends before `stop`, for any reason, all do, and `host.fatal` is
/// called.
class replica : public actor_group {
 public:
  /// Spawns and starts the four actors, on a loop or in a `caf::actor_system`. The storage and the transports
  /// must outlive the actors, which exit some time after `stop`.
  /// @throws std::invalid_argument if `setup` is incomplete or invalid
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  replica(spawner where, replica_setup setup);
  /// The same for a node.
  replica(spawner where, replica_setup setup, node_setup node);

  /// Passes a message from the transport to the network actor.
  void receive(std::string bytes);
  /// Delivers a message from a replica in the same process, without validation.
  void receive(raft::received message);
  /// Delivers requests from clients in the same process. The replies go to the `client_port`.
  /// @throws std::invalid_argument, and delivers nothing, if a command is empty
  void receive(std::vector<client_request> requests);
  /// These pass a node's input to the network actor.
  void receive(peer_events events) { send_from_transport(handles_->network, std::move(events)); }
  void receive(from_node messages) { send_from_transport(handles_->network, std::move(messages)); }

  /// Steps the clock that timestamps entries forward, for simulators. That clock starts at `host.wall_clock`,
  /// and then follows the monotonic clock. The course's protocol has none. Not thread-safe.
  void advance_log_clock(std::chrono::milliseconds amount);

  const replica_handles& handles() const { return *handles_; }
  /// See `inspect`.
  const actors::router& router() const { return inspect<actors::router>(actor_kind::router); }

 private:
  replica(spawner where, replica_setup& setup, node_setup router_setup,
          std::shared_ptr<replica_handles> handles);

  std::shared_ptr<replica_handles> handles_;
  std::optional<std::chrono::microseconds> log_origin_; ///< see `set_log_clock`
};

} // namespace troupe::actors
