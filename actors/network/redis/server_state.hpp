#pragma once
// The state shared by all client connections (compare `struct redisServer` in Redis).

#include "actors/network/redis/backend.hpp"
#include "actors/network/redis/blocked_clients.hpp"
#include "actors/network/redis/dispatch_table.hpp"
#include "actors/network/redis/pubsub.hpp"
#include "actors/network/redis/settings.hpp"
#include "actors/network/redis/slow_log.hpp"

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
  std::map<std::string, std::uint64_t, std::less<>> errors_by_code; ///< `ERR`, `WRONGTYPE`...
};

/// Not thread-safe. It runs on the same thread as the connections and the store, which reports key changes.
class server_state : public store::keyspace_observer {
 public:
  /// @param store_commands  the store's command table
  server_state(redis::settings config, std::span<const store::command_info* const> store_commands,
               backend& node_backend, unix_micros now);
  server_state(const server_state&) = delete;
  server_state& operator=(const server_state&) = delete;

  /// Updates the cached time, which never decreases, and handles timeouts. Call before passing an event to a
  /// connection, and at least ten times per second while there are connections.
  void update_time(unix_micros now);
  /// The time at which the next timeout or deferred work is due.
  unix_micros next_event() const { return has_deferred_work() ? now_ : blocked_.next_deadline(); }
  /// Serves blocked clients whose keys have changed, and resumes the input of unblocked and unpaused clients.
  /// This work is deferred because a command can affect any client, so it must not run inside a write,
  /// another command or a loop over the clients. Call after every event loop iteration.
  void run_deferred();
  bool has_deferred_work() const { return !resumable_.empty() || blocked_.has_ready_keys(); }
  unix_micros now() const { return now_; }
  /// The time to report to clients. Unlike `now`, it follows clock corrections, so it can jump.
  unix_micros unix_time() const { return backend_.cluster_time().value_or(now_); }
  unix_micros started() const { return started_; }

  /// Applies protected mode and maxclients to a new client. Returns the error to send before closing the
  /// connection, or nullopt to accept it.
  /// @param has_certificate  the client presented a trusted TLS certificate
  std::optional<std::string> check_admission(const connection& new_client, bool has_certificate);

  redis::settings& settings() { return settings_; }
  backend& node() { return backend_; }
  dispatch_table& commands() { return commands_; }
  server_statistics& statistics() { return statistics_; }
  void reset_statistics();
  /// @param error  an error reply, such as `-ERR syntax error`
  void count_error(std::string_view error);
  std::uint64_t commands_per_second() const { return commands_per_second_; }
  /// Command latency from arrival to reply, since startup. CONFIG RESETSTAT does not reset it.
  const histogram& latency() const { return latency_; }
  void record_latency(duration elapsed) { latency_.add(elapsed); }
  redis::slow_log& slow_log() { return slow_log_; }

  // ---- connections

  /// By client id. Ids increase and are never reused.
  const std::map<std::uint64_t, connection*>& connections() const { return connections_; }
  /// Returns the new client id.
  std::uint64_t add(connection& client);
  void remove(connection& client);
  /// Schedules the client to be resumed and woken by `run_deferred`.
  void resume_later(const connection& client);

  /// Records a change in one client's memory use. Above maxmemory-clients, evicts the largest client.
  void update_client_memory(std::size_t before, std::size_t after);
  std::size_t client_memory() const { return client_memory_; }

  blocked_clients& blocked() { return blocked_; }
  void on_key_changed(std::size_t database, std::string_view key, store::key_change change,
                      arg_span args) override;
  void on_all_keys_changed() override { blocked_.signal_all_keys_ready(); }

  std::size_t max_reply_bytes() const override { return settings_.max_reply_bytes; }

  redis::pubsub& channels() { return channels_; }
  std::size_t on_publish(std::string_view channel, std::string_view message, bool to_shard) override {
    return channels_.publish(to_shard ? subscription_kind::shard_channel : subscription_kind::channel,
                             channel, message);
  }

  /// CLIENT PAUSE.
  void pause(unix_micros until, bool writes_only);
  void unpause();
  /// Whether the dataset exceeds maxmemory.
  bool is_out_of_memory() const;
  bool is_paused(bool is_write) const { return now_ < paused_until_ && (is_write || !pauses_writes_only_); }

  bool has_monitors() const { return !monitors_.empty(); }
  bool is_monitor(const connection& client) const;
  /// Sends a command to all MONITOR clients.
  void feed_monitors(const connection& from, arg_span command);
  void add_monitor(connection& client);
  void remove_monitor(connection& client);

 private:
  void update_command_rate();
  void close_idle();
  void notify_keyspace_event(std::size_t database, std::string_view key, store::key_change change,
                             arg_span args);
  void evict_largest_client();
  bool evict_unused_connection(const connection& new_client);

  redis::settings settings_;
  backend& backend_;
  dispatch_table commands_;
  server_statistics statistics_;
  redis::slow_log slow_log_;
  unix_micros now_;
  unix_micros started_;

  std::uint64_t last_client_id_ = 0;
  std::map<std::uint64_t, connection*> connections_;
  std::map<std::uint64_t, connection*> monitors_;
  std::deque<std::uint64_t> resumable_; ///< client ids

  std::size_t client_memory_ = 0; ///< bytes, summed over all connections

  blocked_clients blocked_;
  redis::pubsub channels_;

  unix_micros paused_until_{0};
  bool pauses_writes_only_ = false;

  unix_micros sampled_at_;
  std::uint64_t sampled_commands_ = 0;
  std::uint64_t commands_per_second_ = 0;
  histogram latency_;
};

/// Whether `address`, with or without a port, is a loopback address.
bool is_loopback(std::string_view address);

} // namespace troupe::redis
