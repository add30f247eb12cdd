#pragma once
// The state shared by all client connections (compare `struct redisServer` in Redis).

#include "server/resp/access/acl_log.hpp"
#include "server/resp/backend.hpp"
#include "server/resp/clients/peer_clients.hpp"
#include "server/resp/connection/dispatch_table.hpp"
#include "server/resp/connection/reply_queue.hpp"
#include "server/resp/monitoring/slow_log.hpp"
#include "server/resp/pubsub/pubsub.hpp"
#include "server/resp/settings.hpp"
#include "server/resp/tracking/tracking.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace troupe::redis {

struct server_statistics {
  std::uint64_t connections = 0; ///< total accepted
  std::uint64_t rejected_connections = 0;
  std::uint64_t evicted_clients = 0; ///< closed because of maxmemory-clients
  std::uint64_t commands = 0;
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t errors = 0;
  std::array<std::uint64_t, 4> denials{};                           ///< by `cluster::denial_reason`
  std::map<std::string, std::uint64_t, std::less<>> errors_by_code; ///< `ERR`, `WRONGTYPE`...
  node_stats::keyspace_counters keyspace_at_reset{}; ///< the store's counters at CONFIG RESETSTAT
};

class server_state {
 public:
  /// @param store_commands  the store's command table
  server_state(redis::settings config, std::span<const store::command_info* const> store_commands,
               backend& node_backend, monotonic_micros now);
  server_state(const server_state&) = delete;
  server_state& operator=(const server_state&) = delete;

  /// Updates the cached time, which never decreases, and handles timeouts. Call before passing an event to a
  /// connection, at `next_deadline`, and once per second.
  void update_time(monotonic_micros now);
  monotonic_micros next_deadline() const {
    return std::min(pause_ == pause_mode::none ? monotonic_micros::max() : paused_until_,
                    peers_.next_deadline());
  }
  /// Resumes the input of the clients passed to `resume_later`. This is deferred because a command can affect
  /// any client, so it must not run inside another command or a loop over the clients. Call after every
  /// event.
  void run_deferred();
  void resume_later(const connection& client);
  /// Makes all postponed commands check again whether they can run.
  void resume_postponed();
  monotonic_micros now() const { return now_; }
  /// The time to report to clients. Unlike `now`, it follows clock corrections, so it can jump.
  unix_micros unix_time() const { return backend_.unix_time(now_); }
  monotonic_micros uptime() const { return now_ - started_; }
  /// Unix time at startup, by this node's clock.
  unix_micros started() const { return started_unix_; }

  /// Applies protected mode and maxclients to a new client. Returns the error to send before closing the
  /// connection, or nullopt to accept it.
  std::optional<std::string> check_admission(const connection& new_client);

  redis::settings& settings() { return settings_; }
  const redis::settings& settings() const { return settings_; }
  redis::router_settings router_settings() const;
  backend& node() { return backend_; }
  dispatch_table& commands() { return commands_; }
  server_statistics& statistics() { return statistics_; }
  void reset_statistics();
  /// Updates the statistics and the slow log when a reply is sent.
  void record_reply(const connection& client, const pending_reply& pending);
  std::uint64_t commands_per_second() const { return command_rate_.per_second; }
  std::uint64_t input_bytes_per_second() const { return input_rate_.per_second; }
  std::uint64_t output_bytes_per_second() const { return output_rate_.per_second; }
  /// Command latency from arrival to reply, since startup. CONFIG RESETSTAT does not reset it.
  const histogram& latency() const { return latency_; }
  redis::slow_log& slow_log() { return slow_log_; }

  // ---- access control

  redis::acl_log& acl_log() { return acl_log_; }
  /// False also while the router is loading or runs a slow script, because the wait would be long.
  bool is_barrier_pending(user_directory::barrier_id barrier) const;
  void resume_after_barrier(const connection& client, user_directory::barrier_id barrier);
  /// Call when `node().users().table()` may have changed.
  void on_users_changed();

  // ---- connections

  /// By client id. Ids increase and are never reused.
  const std::map<std::uint64_t, connection*>& connections() const { return connections_; }
  /// Returns null if this node has no such client.
  connection* find_connection(client_id id) const;
  void add(connection& client);
  void remove(connection& client);
  /// Records a change in one client's memory use. Above maxmemory-clients, evicts the largest client.
  void update_client_memory(std::size_t before, std::size_t after);
  std::size_t client_memory() const { return client_memory_; }

  peer_clients& peers() { return peers_; }
  redis::pubsub& channels() { return channels_; }
  /// Publishes a keyspace notification, if its class is enabled.
  void notify(const store::notification& event);

  client_tracking& tracking() { return tracking_; }
  const client_tracking& tracking() const { return tracking_; }

  /// CLIENT PAUSE.
  void pause(monotonic_micros until, bool writes_only);
  void unpause();
  void set_remote_script(const remote_script& script) { remote_script_ = script; }
  /// The kind of script that this node or the leader has been running for longer than `busy-reply-threshold`,
  /// if any.
  std::optional<cluster::script_kind> busy_script() const;
  bool is_paused(bool is_write) const { return redis::is_paused(pause_, is_write); }

  bool has_monitors() const { return !monitors_.empty(); }
  bool is_monitor(const connection& client) const;
  /// Shows an executed command to all MONITOR clients, unless it is administrative. If it has run a script,
  /// the script's commands follow.
  /// @param position  among the store commands of the transaction, if there is one
  void feed_monitors(const connection& from, const store::command_info& command, arg_span args,
                     std::size_t position = 0);
  void add_monitor(connection& client);
  void remove_monitor(connection& client);

 private:
  /// The growth of a counter between its last two samples.
  struct rate {
    std::uint64_t last_total = 0;
    std::uint64_t per_second = 0;
    void sample(std::uint64_t total, double elapsed_seconds);
  };

  void update_rates();
  void close_idle();
  void confirm_logins();
  void count_call(registered_command& command, std::string_view reply, monotonic_micros latency);
  void count_transaction(const pending_reply& pending);
  void count_error(std::string_view error, const registered_command* command);
  void push_to_monitors(int database, std::string_view source, arg_span args);
  void evict_largest_client();
  bool evict_unused_connection(const connection& new_client);

  redis::settings settings_;
  backend& backend_;
  dispatch_table commands_;
  server_statistics statistics_;
  redis::slow_log slow_log_;
  redis::acl_log acl_log_;
  store::user_table_ptr checked_users_; ///< that the logins were last checked against
  std::deque<std::pair<user_directory::barrier_id, client_id>> barrier_waiters_;
  monotonic_micros now_;
  monotonic_micros started_;
  unix_micros started_unix_;

  std::map<std::uint64_t, connection*> connections_;
  std::map<std::uint64_t, connection*> monitors_;
  std::vector<client_id> resumable_;

  std::size_t client_memory_ = 0; ///< bytes, summed over all connections

  peer_clients peers_{*this};
  redis::pubsub channels_{peers_};
  client_tracking tracking_{*this};

  remote_script remote_script_;
  pause_mode pause_ = pause_mode::none;
  monotonic_micros paused_until_{0};

  monotonic_micros sampled_at_;
  rate command_rate_, input_rate_, output_rate_;
  histogram latency_;
};

/// Whether `address`, with or without a port, is a loopback address.
bool is_loopback(std::string_view address);

} // namespace troupe::redis
