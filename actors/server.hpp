#pragma once
// Connects the actors of a server. Clients and the state may have a thread of their own, so that a slow
// command delays no heartbeat, vote or disk write.

#include "actors/interfaces.hpp"
#include "actors/router/server_router.hpp"
#include "actors/runtime/surroundings.hpp"
#include "protocol/raft/core.hpp"

#include <memory>
#include <string>
#include <vector>

namespace troupe::actors {

/// The options of Raft for servers: all followers get all entries at once, because any server answers
/// clients.
raft::options raft_options_of_servers(const server_timeouts& timeouts = {});

struct server_setup {
  nodes::contact self;
  std::vector<replica_id> founders; ///< who took part before anybody joined, sorted
  std::string session;              ///< see server_router
  actors::outside outside;          ///< with a link to other servers
  storage* disk = nullptr;          ///< outlives the server
  actors::host host;
  raft::options raft = raft_options_of_servers();
  server_router_options router = {};
  /// For a judge.
  watch_step after_step = nullptr;
  /// Makes what clients see.
  std::function<std::unique_ptr<state_machine>()> make_state;
};

class server {
 public:
  /// @param clients   runs the router, and answers clients
  /// @param replicas  runs raft and the log store, and talks to other servers; it may be the same
  /// @throws broken_invariant if what the storage holds contradicts itself, and what the storage throws
  server(caf::actor_system& clients, caf::actor_system& replicas, server_setup setup);
  ~server() { stop(); }
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  void receive(std::vector<client_request> list);
  /// What another server has said.
  void receive(raft::received m);
  void receive(replica_id from, nodes::message m);

  /// Hands the leadership over, if this server has it.
  void hand_over();

  /// For whoever runs in the thread of the clients, while no actor runs.
  const server_router& router() const;
  state_machine& state() const { return router().cluster().inner(); }
  const raft::core& core() const;
  /// Ends all, once. Their schedulers have to run on until they are gone.
  void stop();

 private:
  std::shared_ptr<actors::rooms> rooms_;
  server_router_actor router_;
};

} // namespace troupe::actors
