#pragma once
// Redis Sentinel closes the connections of a node whose role it changes, and some clients notice a failover
// in no other way. Many clients resend what is unanswered when a connection closes, so a connection must not
// close with a command that has been executed but not answered.

#include "server/resp/clients/client_list.hpp"
#include "server/resp/clients/pop_tracker.hpp"

#include <map>
#include <optional>
#include <set>

namespace troupe::resp {

/// Closes the data connections at a change of role in the `sentinel` topology, and at a shutdown.
///
/// Workers go first: the connections that are popping, or have an unconfirmed pop. All others are served
/// meanwhile, because a client may record its job on a second connection, or drop the job when that closes.
///
/// At a change of role, a connection goes through three steps:
/// 1. It is served until it has no request in progress. From then on, nothing is executed for it.
/// 2. Its replies are written, and its socket is half-closed.
/// 3. Its input is discarded until the client closes. Closing a socket with unread input would reset the
///    connection, which can destroy replies that the client has not read yet.
class role_change_closer {
 public:
  /// A connection that is never idle for this long is not read any further. Nor do the others wait longer
  /// for the workers.
  static constexpr monotonic_micros max_busy_time = std::chrono::seconds(2);
  /// With `redeliver-pops`, that wait begins anew while this node is slow to answer, for at most this long. A
  /// worker may be stuck in a request on one connection, while its next job lies unread on another.
  static constexpr monotonic_micros max_slow_time = std::chrono::seconds(20);
  /// How long the third step may take.
  static constexpr monotonic_micros max_linger_time = std::chrono::seconds(30);

  role_change_closer(const settings& config, backend& node, client_list& clients, client_sockets& sockets,
                     const pop_tracker& pops)
      : settings_(config), node_(node), clients_(clients), sockets_(sockets), pops_(pops) {}

  /// Call when the node's status has arrived.
  void on_status();
  /// Ends the input of all connections, as soon as the workers are done.
  void begin_shutdown();
  /// Call after every event, and at `next_deadline`.
  void advance();
  monotonic_micros next_deadline() const { return next_check_at_; }

  /// Ends the first step if it is due. Call after the connection's output has been passed to its socket.
  /// @param is_reading  the socket is being read, so no input is waiting in it
  void check(connection& client, bool is_reading) {
    if (awaits_workers())
      check_worker(client);
    else if (!serve_until_.empty())
      stop_if_idle(client, is_reading);
  }
  /// Whether a finished connection must stay open, so that its client can confirm a pop.
  bool awaits_confirmation(const connection& client) const;
  /// Closes the socket of a connection that has finished, or half-closes it if the role has changed.
  /// @param has_popped  it was sent held elements. A reset would lose those for good, so it takes the third
  ///   step in every topology
  void close_socket(const connection& client, bool is_reading, bool has_popped);
  /// Whether the other connections are still served for the sake of a worker.
  bool awaits_workers() const { return !workers_.empty() || is_slow_; }
  /// Whether a worker is still served, or its socket is in the third step. A shutdown waits for that.
  bool has_worker() const;
  /// For input that belongs to no connection.
  void on_late_input(const socket_read& input);

 private:
  struct lingering_socket {
    monotonic_micros until;
    bool has_popped;
  };

  bool is_closing(const connection& client) const {
    return is_shutting_down_ || serve_until_.contains(client.id());
  }
  bool is_worker(const connection& client) const;
  bool is_kept_waiting(connection& client) const;
  void check_slowness();
  void begin_closing();
  void find_workers();
  void check_worker(connection& client);
  void remove_worker(client_id id);
  void stop_if_idle(connection& client, bool is_reading);

  const settings& settings_;
  backend& node_;
  client_list& clients_;
  client_sockets& sockets_;
  const pop_tracker& pops_;
  std::optional<bool> was_primary_;
  bool is_shutting_down_ = false;
  bool is_slow_ = false; ///< a client has been kept waiting within the last `pop_tracker::hold_time`
  monotonic_micros slow_until_{0};
  monotonic_micros role_changed_at_{0};
  std::set<client_id> workers_;                       ///< that the other connections wait for
  monotonic_micros workers_deadline_{0};              ///< when that wait ends
  std::map<client_id, monotonic_micros> serve_until_; ///< the connections in the first two steps
  std::map<client_id, lingering_socket> lingering_;   ///< the half-closed sockets
  monotonic_micros next_check_at_ = monotonic_micros::max();
};

} // namespace troupe::resp
