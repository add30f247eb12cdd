#pragma once
// All client connections of a node: the state of the client network actor, without CAF.

#include "server/resp/clients/pop_tracker.hpp"
#include "server/resp/clients/role_change_closer.hpp"
#include "server/resp/dispatch/pacing.hpp"
#include "server/resp/dispatch/script_calls.hpp"
#include "server/resp/server_state.hpp"

#include <functional>
#include <memory>
#include <set>
#include <unordered_map>
#include <vector>

namespace troupe::resp {

/// For each event, call `update_time`, one of the `on_` functions, and `flush`.
class frontend {
 public:
  using request_sink = std::function<void(request_batch)>;

  /// @param sockets  must outlive every call to `flush`
  /// @param sink  sends to the router; must not call this object
  frontend(const settings& config, client_sockets& sockets, request_sink sink, monotonic_micros now,
           unix_micros unix_now,
           std::shared_ptr<actors::running_script> script = std::make_shared<actors::running_script>());

  /// Also ends CLIENT PAUSE and closes idle clients. Call at `next_deadline`, and once per second.
  void update_time(monotonic_micros now);
  monotonic_micros next_deadline() const {
    if (!backlog_readers_.empty())
      return backend_.now();
    return std::min({data_.next_deadline(), sentinel_.next_deadline(), backend_.barriers().next_deadline(),
                     closer_.next_deadline(), pops_.next_deadline()});
  }

  void on_socket_event(socket_event& event);
  void on_responses(response_batch& batch);
  /// The status that the router sends once per second.
  void on_status_update(std::shared_ptr<const node_status> status);
  void on_peer_message(replica_id from, cluster::client_message& message);
  /// See `user_directory::set_node_password`. Clients stay logged in, as after CONFIG SET requirepass.
  void set_node_password(std::string_view password);
  /// Stops accepting clients and reading from them, as soon as the workers have confirmed their pops.
  void begin_drain();
  /// Sends the new requests, writes output, requests input, and closes finished connections.
  void flush();

  /// If `flush` has written replies to held pops, pass a new reading of the clock to `after_pop_writes`.
  bool has_written_pops() const { return pops_.has_written_replies(); }
  void after_pop_writes(monotonic_micros now) { pops_.after_writes(now); }

  /// Whether all replies have been written, and their pops are confirmed.
  bool is_idle() const;
  /// The state of the data service, as opposed to the Sentinel port.
  server_state& server() { return data_; }
  const server_state& server() const { return data_; }

 private:
  struct client {
    server_state& server;
    resp::connection& connection;
    output_chunk chunk{}; ///< reused for each write
    bool is_reading = false;
    bool is_writing = false;
    bool has_read_end = false; ///< the socket has no more input, but the backlog may
    bool has_popped = false;   ///< it has had a pop that needs a confirmation
  };

  /// The reply to PUBLISH or SPUBLISH. The store does not know the subscribers, so the client's node writes
  /// it (server/docs/design/clients.md).
  struct receiver_count {
    store::reply_position command;
    std::size_t receivers = 0;
  };

  client* find(client_id id);
  void on_event(const socket_opened& socket);
  void on_event(const socket_read& input);
  void on_event(const socket_written& completion);
  void pass_input(client& reader, std::string_view bytes);
  void pass_backlogs();
  void on_write_failed(client& writer);
  void on_response(store_reply& reply);
  void on_response(const request_blocked& blocked);
  void on_response(const request_abandoned& abandoned);
  void on_response(const status_ready& ready);
  void on_response(const export_chunk& chunk);
  void on_response(const export_aborted& failure);
  void on_response(const remote_script& script) { backend_.set_remote_script(script); }
  void on_response(const settings_changed& changed) { apply_changes(data_.settings(), changed.settings); }
  void on_response(const store::notification& event);
  void on_response(const store::publication& event);
  void on_response(const store::messages_dropped& dropped);
  void on_response(const keyspace_activity& activity);
  void on_response(events_skipped);
  void on_response(requests_timed_out) { on_requests_timed_out(data_); }
  void on_response(shards_changed& changed) { data_.on_shards_changed(std::move(changed.view)); }
  void on_response(users_changed& change);
  void on_response(request_denied& denied);
  void on_response(const read_barrier_ended& barrier);
  std::string with_receiver_counts(std::string_view store_reply);
  void check_logins();
  void announce_primary();
  bool is_cut_off() const;
  void close_clients(client_limit reason, bool (*is_affected)(const connection&));
  void send_requests();
  void flush_peers();
  void flush(client_id id);
  bool request_input(client& reader);
  void remove(client& finished);
  void stop_accepting();

  client_sockets& sockets_;
  request_sink sink_;
  backend backend_;
  server_state data_;
  server_state sentinel_;
  script_calls script_calls_{data_};
  pop_tracker pops_{backend_, sockets_};
  role_change_closer closer_{data_.settings(), backend_, data_.clients(), sockets_, pops_};
  std::unordered_map<client_id, client> clients_;
  std::vector<client_id> woken_;
  std::set<client_id> backlog_readers_; ///< the next `flush` passes a piece of their backlog to their parser
  store::user_table_ptr checked_users_; ///< that the logins were last checked against
  std::vector<receiver_count> receiver_counts_; ///< for the next reply
  router_settings sent_settings_;
  log_index applied_; ///< of the latest batch of responses
  std::optional<node_endpoint> announced_primary_;
  /// Counted in status updates, so that the time for which the process was paused does not count.
  std::chrono::seconds time_silent_{0};  ///< without a leader, or halted or stalled without applying an entry
  std::uint64_t last_applied_index_ = 0; ///< at the last periodic status
  bool is_draining_ = false;
  bool is_accepting_ = true;
};

} // namespace troupe::resp
