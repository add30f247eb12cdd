#pragma once
// Clients blocked in BLPOP, XREAD and similar commands (compare blocked.c in Redis).

#include "actors/network/redis/backend.hpp"
#include "protocol/command.hpp"
#include "store/command_info.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::redis {

/// The state of a blocking command, from its arrival until its reply.
struct blocked_command {
  troupe::command args;
  int database;
  const store::command_info* info;
  std::uint64_t sequence = 0; ///< clients are served in this order; 0 until the command blocks

  // The remaining fields are set when the command blocks.
  std::vector<std::string> keys{}; ///< any one of them can unblock the client
  /// The key versions at the last read. Reading a stream does not consume it, so clients wait for a change.
  std::vector<std::uint64_t> versions{};
  unix_micros deadline{};
  std::optional<std::string> retry_key{}; ///< the ready key, while a retry is in flight
  std::string fallback_reply{}; ///< sent if the retry finds nothing; if empty, the client blocks again
};

/// Each key has a FIFO queue of clients. When a key gains n elements, the first n clients retry their
/// commands. A retry goes through the Raft log, so clients of different nodes cannot pop the same element. A
/// client that loses the race keeps its position in the queue.
class blocked_clients {
 public:
  using peek_fn = std::function<store::key_info(int database, std::string_view key)>;
  using pause_check = std::function<bool(bool is_write)>;
  /// @param peek  returns the current state of a key; called often
  /// @param is_paused  whether CLIENT PAUSE currently holds back writes, or reads
  blocked_clients(peek_fn peek, pause_check is_paused)
      : peek_(std::move(peek)), is_paused_(std::move(is_paused)) {}

  std::size_t size() const { return size_; }

  /// Blocks a client whose command found no data. If data has arrived since, the command is retried.
  void add(connection& client, unix_micros now);
  void remove(connection& client);
  /// Unblocks a blocked client with `reply`. If a retry is in flight and finds data, the client gets that.
  void unblock(connection& client, std::string reply);

  /// Marks a key as ready: it may have changed. Touches neither clients nor the keyspace, so it is safe
  /// during a write.
  void signal_key_ready(int database, std::string_view key);
  void signal_all_keys_ready();
  bool has_ready_keys() const { return !ready_keys_.empty(); }
  /// Retries or unblocks the clients of the ready keys. Precondition: no write or snapshot install is in
  /// progress.
  void serve_ready_keys();

  void handle_timeouts(unix_micros now);
  /// The earliest timeout of any blocked client.
  unix_micros next_deadline() const {
    return deadlines_.empty() ? unix_micros::max() : deadlines_.begin()->first.first;
  }

  static constexpr std::string_view timeout_reply = "*-1\r\n";
  /// The reply to a blocked XREADGROUP whose stream was deleted.
  static constexpr std::string_view stream_deleted_reply = "-UNBLOCKED the stream key no longer exists\r\n";

 private:
  struct queue {
    std::map<std::uint64_t, connection*> clients; ///< by sequence number
    std::size_t retries = 0;                      ///< retries in flight; those clients are not in `clients`
    bool is_ready = false;                        ///< the key is in `ready_keys_`
  };
  using queues = std::map<std::string, queue, std::less<>>;

  void serve(int database, std::string_view key);
  void unblock_if_stream_deleted(int database, std::string_view key);
  connection* next_to_retry(int database, std::string_view key);
  static bool has_changed(const blocked_command& blocked, std::string_view key,
                          const store::key_info& current);
  void leave_queues(const blocked_command& blocked);
  void finish_retry(blocked_command& blocked);
  void remove_if_unused(queues& by_key, queues::iterator position);

  peek_fn peek_;
  pause_check is_paused_;
  std::deque<std::pair<int, std::string>> ready_keys_; ///< database and key, in the order of their changes
  std::array<queues, database_count> queues_;
  std::map<std::pair<unix_micros, std::uint64_t>, connection*> deadlines_; ///< of queued clients only
  std::uint64_t last_sequence_ = 0;
  std::size_t size_ = 0;
};

} // namespace troupe::redis
