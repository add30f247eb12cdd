#pragma once
#include "actors/actor_group.hpp"
#include "actors/node/node_network.hpp"
#include "actors/node/node_policy.hpp"

namespace troupe::actors {

/// What the actors of a node are made of. The references must outlive the actors.
struct node_actors_setup {
  spawner raft_thread;
  spawner router_thread; ///< no other actor runs code of the state machine
  node_policy::settings own;
  std::unique_ptr<node_state> state; ///< in its initial state, with the founders
  node_port& port;
  storage& disk;
  actors::host host;
  raft::options raft;
  router_options router;
  step_observer after_step;
};

/// The four actors of a node. If one ends before `stop`, all do, and `host.fatal` is called.
class node_actors : public actor_group {
 public:
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  explicit node_actors(node_actors_setup setup) : node_actors(setup, std::make_shared<node_handles>()) {}

  /// These two pass what the connections have received to the network actor.
  void receive(peer_events events) { send_from_transport(handles_->network, std::move(events)); }
  void receive(from_node messages) { send_from_transport(handles_->network, std::move(messages)); }
  const node_handles& handles() const { return *handles_; }

 private:
  node_actors(node_actors_setup& setup, std::shared_ptr<node_handles> handles);

  std::shared_ptr<node_handles> handles_;
};

} // namespace troupe::actors
