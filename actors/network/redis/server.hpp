#pragma once
// The state shared by all client connections (compare `struct redisServer` in Redis).

#include "actors/network/redis/blocked_clients.hpp"
#include "actors/network/redis/channels.hpp"
#include "actors/network/redis/command_table.hpp"
#include "actors/network/redis/settings.hpp"
#include "actors/network/redis/slow_log.hpp"
#include "actors/network/redis/surroundings.hpp"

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
  std::uint64_t refused_connections = 0;
  std::uint64_t greedy_clients = 0; ///< closed because of maxmemory-clients
  std::uint64_t commands = 0;
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t errors = 0;
  std::map<std::string, std::uint64_t, std::less<>> errors_by_code; ///< `ERR`, `WRONGTYPE`...
};

/// Not thread-safe. It runs on the same thread as the connections and the store, which reports key changes.
class server : public kv::listener {
 public:
  /// @param store_commands  the store's command table
  server(redis::settings s, std::span<const kv::command_info* const> commands_of_state, surroundings& around,
         time_of_day now);
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  /// Updates the cached time, which never decreases, and handles timeouts. Call before passing an event to a
  /// connection, and at least ten times per second while there are connections.
  void time_is(time_of_day now);
  /// The time at which the next timeout or deferred work is due.
  time_of_day next_event() const { return has_deferred_work() ? now_ : blocked_.next_end(); }
  /// Serves blocked clients whose keys have changed, and resumes the input of unblocked and unpaused clients.
  /// A command can affect any client, so none may run inside a write, another command or a loop over clients.
  /// Call this after every event loop iteration.
  void run_deferred();
  bool has_deferred_work() const { return !resumable_.empty() || blocked_.has_ready_keys(); }
  time_of_day now() const { return now_; }
  /// The time to report to clients. Unlike `now`, it follows clock corrections, so it can jump.
  time_of_day unix_time() const { return around_.cluster_time().value_or(now_); }
  time_of_day started() const { return started_; }

  /// Applies protected mode and maxclients to a new client. Returns the error to send before closing the
  /// connection, or nullopt to accept it.
  /// @param has_certificate  the client presented a trusted TLS certificate
  std::optional<std::string> refuse(const connection& newcomer, bool is_certified);

  redis::settings& settings() { return settings_; }
  surroundings& around() { return around_; }
  command_table& commands() { return commands_; }
  server_statistics& statistics() { return statistics_; }
  void reset_statistics();
  /// @param error  an error reply, such as `-ERR syntax error`
  void count_error(std::string_view error);
  std::uint64_t commands_per_second() const { return commands_per_second_; }
  /// Command latency from arrival to reply, since startup. CONFIG RESETSTAT does not reset it.
  const histogram& delays() const { return delays_; }
  void note_delay(duration d) { delays_.add(d); }
  redis::slow_log& slow_log() { return slow_log_; }

  // ---- connections

  /// By client id. Ids increase and are never reused.
  const std::map<std::uint64_t, connection*>& connections() const { return connections_; }
  /// Returns the new client id.
  std::uint64_t add(connection& c);
  void remove(connection& c);
  /// Has `run_deferred` resume and wake this client.
  void resume_later(const connection& client);

  /// Records a change in one client's memory use. Above maxmemory-clients, evicts the largest client.
  void change_held_bytes(std::size_t before, std::size_t now);
  std::size_t held_bytes() const { return held_bytes_; }

  blocked_clients& blocked() { return blocked_; }
  void key_changed(std::size_t database, std::string_view key, kv::change what, words by) override;
  void all_changed() override { blocked_.fill_all(); }

  std::size_t max_reply_bytes() const override { return settings_.max_reply_bytes; }

  redis::channels& channels() { return channels_; }
  std::size_t published(std::string_view channel, std::string_view message, bool to_shard) override {
    return channels_.publish(to_shard ? listening::to_shard : listening::to_channel, channel, message);
  }

  /// CLIENT PAUSE.
  void pause(time_of_day until, bool writes_only);
  void end_pause();
  /// Whether the dataset exceeds maxmemory.
  bool is_full() const;
  bool is_paused(bool writes) const { return now_ < paused_until_ && (writes || !pauses_writes_only_); }

  bool has_monitors() const { return !monitors_.empty(); }
  bool is_monitor(const connection& c) const;
  /// Sends a command to all MONITOR clients.
  void show(const connection& from, words command);
  void add_monitor(connection& c);
  void remove_monitor(connection& c);

 private:
  void count_commands();
  void close_idle();
  void notify(std::size_t database, std::string_view key, kv::change what, words by);
  void cut_off_greediest();
  bool make_room(const connection& newcomer);

  redis::settings settings_;
  surroundings& around_;
  command_table commands_;
  server_statistics statistics_;
  redis::slow_log slow_log_;
  time_of_day now_;
  time_of_day started_;

  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, connection*> connections_;
  std::map<std::uint64_t, connection*> monitors_;
  std::deque<std::uint64_t> resumable_; ///< client ids

  std::size_t held_bytes_ = 0; ///< bytes, summed over all connections

  blocked_clients blocked_;
  redis::channels channels_;

  time_of_day paused_until_{0};
  bool pauses_writes_only_ = false;

  time_of_day counted_at_;
  std::uint64_t commands_then_ = 0;
  std::uint64_t commands_per_second_ = 0;
  histogram delays_;
};

/// Whether `address`, with or without a port, is a loopback address.
bool is_loopback(std::string_view address);

} // namespace troupe::redis
