#pragma once
// A node that speaks the Redis protocol.

#include "actors/actor_group.hpp"
#include "actors/raft_helpers/commit_queue.hpp"
#include "actors/rollback_witness.hpp"
#include "server/actors/server_hooks.hpp"
#include "server/actors/server_interfaces.hpp"
#include "server/resp/running_script.hpp"
#include "server/router/options.hpp"
#include "server/router/raft_options.hpp"

#include <memory>
#include <string>
#include <vector>

namespace troupe::actors {

struct server_setup {
  cluster::peer_info self;
  std::vector<replica_id> initial_members; ///< sorted
  std::string session; ///< unique to this incarnation, and short, because every log entry contains it
  // These four must outlive the actors.
  resp::client_sockets* sockets = nullptr;
  cluster::cluster_link* link = nullptr;
  storage* disk = nullptr;
  rollback_witness* witness = nullptr; ///< null without a directory
  actors::host host;
  server_hooks hooks = {};
  std::shared_ptr<running_script> script = std::make_shared<running_script>();
  resp::settings clients = {};
  std::uint16_t sentinel_port = 0; ///< reported to peers; 0: disabled
  std::uint16_t http_port = 0;     ///< likewise
  std::string cluster_name = {};
  raft::options raft = troupe::router::server_raft_options();
  troupe::router::options router = {};
  std::size_t commit_window_bytes = commit_queue::default_window_bytes;
  /// Hook for invariant checkers.
  step_observer after_step = nullptr;
};

/// Where a server's actors run. Any of the loops may be the same.
struct server_loops {
  loop_scheduler& clients;   ///< the client network actor, on the thread of its sockets
  loop_scheduler& router;    ///< the router and its state machine, on the same thread
  loop_scheduler& consensus; ///< the raft, log store and peer network actors, on the thread of the link
};

class server : public actor_group {
 public:
  /// Spawns and starts the five actors.
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  server(server_loops loops, server_setup setup) : server(loops, setup, std::make_shared<server_handles>()) {}

  /// Passes events to the client network actor.
  void receive(std::vector<resp::socket_event> events);
  /// Passes events to the peer network actor.
  void receive(std::vector<cluster::link_event> events);
  /// Replaces `resp::settings::password`.
  void set_password(std::string password);
  /// Begins a graceful shutdown: transfers leadership, and see `drain_clients`.
  void drain();

 private:
  server(server_loops loops, server_setup& setup, std::shared_ptr<server_handles> handles);

  std::shared_ptr<server_handles> handles_;
};

} // namespace troupe::actors
