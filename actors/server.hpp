#pragma once
// Spawns and connects the actors of a server node. Clients and the state machine can have their own thread,
// so that a slow command does not delay heartbeats, votes or disk writes.

#include "actors/interfaces.hpp"
#include "actors/router/server_router.hpp"
#include "actors/runtime/surroundings.hpp"
#include "protocol/raft/core.hpp"

#include <memory>
#include <string>
#include <vector>

namespace troupe::actors {

/// Raft options for a server node. The leader replicates eagerly to every follower, because all nodes serve
/// clients.
raft::options raft_options_of_servers(const server_timeouts& timeouts = {});

struct server_setup {
  nodes::contact self;
  std::vector<replica_id> founders; ///< sorted
  std::string session;              ///< see server_router
  actors::outside outside;          ///< must include a cluster transport
  storage* disk = nullptr;          ///< outlives the server
  actors::host host;
  raft::options raft = raft_options_of_servers();
  server_router_options router = {};
  /// Hook for invariant checkers.
  watch_step after_step = nullptr;
  /// Creates the state machine that executes client commands.
  std::function<std::unique_ptr<state_machine>()> make_state;
};

class server {
 public:
  /// @param client_system  runs the router and replies to clients
  /// @param raft_system    runs Raft, the log store and peer traffic; may be the same system
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  server(caf::actor_system& clients, caf::actor_system& replicas, server_setup setup);
  ~server() { stop(); }
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  void receive(std::vector<client_request> list);
  /// Delivers a message from a peer.
  void receive(raft::received m);
  void receive(replica_id from, nodes::message m);

  /// Transfers leadership to the most up-to-date follower. Does nothing unless this node is the leader.
  void hand_over();

  /// Only valid on the client thread, while no actor is running.
  const server_router& router() const;
  state_machine& state() const { return router().cluster().inner(); }
  const raft::core& core() const;
  /// Asks the actors to exit. Their schedulers must keep running until they have.
  void stop();

 private:
  std::shared_ptr<actors::rooms> rooms_;
  server_router_actor router_;
};

} // namespace troupe::actors
