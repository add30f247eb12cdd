#pragma once
// Spawns and connects the actors of a server node. Clients and the state machine can have their own thread,
// so that a slow command does not delay heartbeats, votes or disk writes.

#include "actors/interfaces.hpp"
#include "actors/router/server_router.hpp"
#include "actors/runtime/environment.hpp"
#include "protocol/raft/core.hpp"

#include <memory>
#include <string>
#include <vector>

namespace troupe::actors {

/// Raft options for a server node. The leader replicates eagerly to every follower, because all nodes serve
/// clients.
raft::options server_raft_options(const server_timeouts& timeouts = {});

struct server_setup {
  cluster::peer_info self;
  std::vector<replica_id> initial_members; ///< sorted
  std::string session;                     ///< see server_router
  actors::transports transports;           ///< must include a cluster transport
  storage* disk = nullptr;                 ///< outlives the server
  actors::host host;
  raft::options raft = server_raft_options();
  server_router_options router = {};
  /// Hook for invariant checkers.
  step_observer after_step = nullptr;
  /// Creates the state machine that executes client commands.
  std::function<std::unique_ptr<state_machine>()> make_state;
};

class server {
 public:
  /// @param client_system  runs the router and replies to clients
  /// @param raft_system    runs Raft, the log store and peer traffic; may be the same system
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  server(caf::actor_system& client_system, caf::actor_system& raft_system, server_setup setup);
  ~server() { stop(); }
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  void receive(std::vector<client_request> requests);
  /// Delivers a message from a peer.
  void receive(raft::received message);
  void receive(replica_id from, cluster::message message);

  /// Transfers leadership to the most up-to-date follower. Does nothing unless this node is the leader.
  void transfer_leadership();

  /// Only valid on the client thread, while no actor is running.
  const server_router& router() const;
  state_machine& state() const { return router().cluster().inner(); }
  const raft::core& core() const;
  /// Asks the actors to exit. Their schedulers must keep running until they have.
  void stop();

 private:
  std::shared_ptr<actors::actor_handles> actors_;
  server_router_actor router_;
};

} // namespace troupe::actors
