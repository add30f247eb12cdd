#pragma once
#include "actors/actor_group.hpp"
#include "actors/node/applier.hpp"
#include "actors/node/network.hpp"
#include "actors/node/supervisor.hpp"

namespace troupe::actors {

/// What the actors of a node are made of. The references must outlive the actors.
struct node_actors_setup {
  spawner raft_thread;
  spawner applier_thread; ///< no other actor runs code of the state machine
  node_view node;
  std::unique_ptr<node_state> state; ///< in its initial state, with the founders
  peer_connections& peers;
  founding& directory;
  storage& disk;
  disk::slot_file& notes_file;
  rollback_witness& witness;
  node_observer& application;
  std::function<bool()> has_room_for_replies;
  actors::host host;
  raft::options raft;
  snapshot_options snapshots;
  duration timeout, max_call_time;
  std::shared_ptr<node_meters> meters;
  // For simulators.
  step_observer after_step;
  std::function<void(state_call)> after_call;
  node_network::send_observer on_sending;
  replay_check replay = {}; ///< filled in when the log is loaded
};

/// The six actors of a node. If one ends before `stop`, `host.fatal` is called, and the owner must call
/// `stop`.
class node_actors : public actor_group {
 public:
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  explicit node_actors(node_actors_setup setup) : node_actors(setup, std::make_shared<node_handles>()) {}

  using actor_group::send_from_transport;
  const node_handles& handles() const { return *handles_; }

 private:
  node_actors(node_actors_setup& setup, std::shared_ptr<node_handles> handles);

  std::shared_ptr<node_handles> handles_;
};

} // namespace troupe::actors
