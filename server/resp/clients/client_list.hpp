#pragma once
// The connections of one port, and the limits on them: protected mode, `maxclients`, `maxmemory-clients`,
// the memory budget, `client-output-buffer-limit` and `timeout`. Whatever adds to a client's memory can
// disconnect that client or another one, so it goes through this class. Only `erase` destroys a connection.

#include "server/resp/clients/statistics.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/resp/connection/request_memory.hpp"

#include <map>
#include <memory>

namespace troupe::resp {

class client_list {
 public:
  using by_id = std::map<client_id, std::unique_ptr<connection>>;

  client_list(const settings& config, backend& node, statistics_recorder& recorder)
      : settings_(config), node_(node), recorder_(recorder) {}

  /// Ids increase and are never reused.
  const by_id& all() const { return connections_; }
  /// Returns null if this port has no such client.
  connection* find(client_id id) const;
  connection& add(const socket_opened& socket);
  /// See `server_state::remove`.
  void erase(connection& client);

  // ---- input

  /// Makes `run_deferred` resume the client's input. A command can affect any client, so the commands of that
  /// client must not run inside it, or inside a loop over the clients.
  void resume_later(const connection& client);
  /// Makes all postponed commands check again whether they can run.
  void resume_postponed();
  std::vector<client_id> take_resumable() { return std::exchange(resumable_, {}); }
  /// No more input is read: the client has half-closed the connection, or the node is about to close it. The
  /// client may still read, as `printf 'GET a\r\n' | nc ...` does. A blocking command is abandoned.
  void end_input(connection& client);
  /// Ends the client's blocking command without data, if it has one; see `abandon_request`.
  void abandon_blocking_command(connection& client);
  /// Ends the wait of a blocked client; see `unblock_request`.
  void unblock(connection& client, bool with_error);

  // ---- output

  /// Reserves the place of the current command's reply.
  /// @param command  null excludes the reply from the command statistics
  /// @param extra_bytes  what the request keeps besides `args`
  pending_reply& add_pending(connection& client, registered_command* command = nullptr,
                             troupe::command args = {}, std::size_t extra_bytes = 0);
  /// Fills that place, and passes on the replies that no longer wait for an earlier one.
  void complete(connection& client, pending_reply& pending, cluster::typed_reply&& reply);
  /// Replies to the current command, which has not been executed.
  void add_error(connection& client, std::string_view error);
  /// Replaces the contents of `chunk`, which must have been sent, with the next output.
  void take_output(connection& client, output_chunk& chunk);
  message_pool& messages() { return messages_; }
  /// Sends an out-of-band message (Pub/Sub or MONITOR).
  void push(connection& client, const message_ptr& message) { push_after(client, 0, message); }
  /// Like `push`, but the message follows the replies to all commands that the store has executed so far. A
  /// later reply, which can take forever, does not delay it.
  void push_after_executed(connection& client, const message_ptr& message) {
    push_after(client, client.output.last_executed_ticket, message);
  }

  // ---- closing

  /// Replies with an error and closes the connection, without reading any further command.
  void refuse(connection& client, std::string_view error);
  /// Closes immediately and discards unsent output. Its requests still run, and count until their replies.
  void close(connection& client);
  /// The reply to a request of a closed client has arrived. It may belong to another port.
  void on_late_reply(cluster::request_key key);
  /// Whether the router still has a request of a closed connection.
  bool awaits_late_reply(client_id id) const;
  /// Closes because of a limit, and counts and logs that. Does nothing if the client is closed already.
  void disconnect(connection& client, client_limit limit);
  /// Only counts and logs, for a client that gets an error before its connection closes.
  void record_disconnection(const connection& client, client_limit limit);

  // ---- limits

  /// Returns the error to send before closing a new connection, or nullopt to accept it.
  std::optional<std::string_view> check_admission(const connection& new_client);
  /// Call when the client's memory may have changed. If it has grown beyond a limit, evicts clients.
  void report_memory(connection& client);
  /// Evicts one client if the budget is critical. The next call sees what that has freed.
  void check_budget() {
    if (memory() >= large_request_bytes && node_.budget().level() >= store::memory_level::critical)
      evict_for_budget();
  }
  /// In bytes, summed over all clients, also closed ones. A shared message counts once.
  std::size_t memory() const { return own_memory_ + closed_bytes_ + messages_.bytes(); }
  /// The part of that which is in requests that will end by themselves.
  std::size_t in_flight_bytes() const { return in_flight_bytes_ + closed_bytes_; }
  /// The part that waiting can reduce: those requests, and the input of the clients that have logged in and
  /// read their replies.
  std::size_t request_bytes() const { return in_flight_bytes() + input_bytes_; }
  /// Disconnects idle clients, and slow readers whose output no longer grows. Call once per second.
  void check_timeouts();

 private:
  /// @param ticket  of the reply that the message follows; 0: none
  void push_after(connection& client, std::uint64_t ticket, const message_ptr& message);
  const output_limit& output_limit_of(const connection& client) const {
    return client.is_listener() ? settings_.pubsub_output : settings_.normal_output;
  }
  void set_reads_paused(connection& client, bool are_paused);
  void check_output_limits(connection& client, std::size_t reply_bytes);
  void check_soft_limit(connection& client);
  void count_memory(connection& client);
  void evict_above(std::size_t limit);
  void evict_for_budget();
  template <class IsSpared>
  connection* find_victim(IsSpared is_spared) const;
  std::optional<client_limit> exceeded_connection_limit() const;
  bool evict_unused_connection(const connection& new_client, client_limit limit);

  const settings& settings_;
  backend& node_;
  statistics_recorder& recorder_;
  message_pool messages_; ///< must outlive the connections
  by_id connections_;
  std::vector<client_id> resumable_;
  std::size_t own_memory_ = 0;      ///< of the open clients, without shared messages
  std::size_t in_flight_bytes_ = 0; ///< part of that
  std::size_t input_bytes_ = 0;     ///< another part; see `request_bytes`
  /// The memory of each request that the router still has from a closed client.
  std::map<cluster::request_key, std::size_t> closed_requests_;
  std::size_t closed_bytes_ = 0; ///< their sum
};

} // namespace troupe::resp
