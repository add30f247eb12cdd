#pragma once
// What a server's actors need from the process that hosts them, beyond `host`.

#include "server/resp/requests.hpp"
#include "server/router/hooks.hpp"

#include <functional>

namespace troupe::resp {
class server_state;
class user_directory;
} // namespace troupe::resp

namespace troupe::actors {

/// Each hook runs on the thread of the actor that calls it, and may be null.
struct server_hooks {
  // ---- called by the client network actor

  /// Once per second, with the current status in `server.node()`.
  std::function<void(resp::server_state& server)> on_status = nullptr;
  /// At startup; see `user_directory::restore`. If null, the node is new.
  std::function<store::user_table_ptr()> load_users = nullptr;
  /// At startup and after each change, before any client learns of it.
  std::function<void(const resp::user_directory& users)> on_users_changed = nullptr;
  /// See `drain_clients`.
  std::function<void()> on_drained = nullptr;
  /// For checkers: each batch just before it is sent to the router, or before it is processed.
  std::function<void(const resp::request_batch&)> on_requests = nullptr;
  std::function<void(const resp::response_batch&)> on_responses = nullptr;

  // ---- called by the peer network actor

  /// The node has lost data that it acknowledged. No further Raft message reaches it. The host must record
  /// this durably, stop the node and rejoin (server/docs/design/membership.md).
  /// @param member  the id under which the cluster knows this node
  std::function<void(replica_id member, const std::string& evidence)> on_data_loss = nullptr;

  // ---- called by the router

  troupe::router::hooks router = {};
  /// Called every few milliseconds during a slow script. Runs what is ready on the router's thread, except
  /// for the router. Returns false if the process is stopping, which aborts the script.
  std::function<bool()> run_other_actors = nullptr;
};

} // namespace troupe::actors
