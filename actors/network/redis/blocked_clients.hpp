#pragma once
// Clients blocked in BLPOP, XREAD and similar commands (compare blocked.c in Redis).

#include "actors/network/redis/surroundings.hpp"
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
  troupe::command words;
  int database;
  const kv::command_info* row;
  std::uint64_t turn = 0; ///< clients are served in this order; 0 until the command blocks

  // The remaining fields are set when the command blocks.
  std::vector<std::string> keys{}; ///< any one of them can unblock the client
  /// The key versions at the last read. Reading a stream does not consume it, so clients wait for a change.
  std::vector<std::uint64_t> versions{};
  time_of_day until{};
  std::optional<std::string> tried{}; ///< the ready key, while a retry is in flight
  std::string last_answer{};          ///< sent if the retry finds nothing; if empty, the client blocks again
};

/// Each key has a FIFO queue of clients. When a key gains n elements, the first n clients retry their
/// commands. A retry goes through the Raft log, so clients of different nodes cannot pop the same element. A
/// client that loses the race keeps its position in the queue.
class blocked_clients {
 public:
  using look = std::function<kv::holding(int database, std::string_view key)>;
  using pause_check = std::function<bool(bool writes)>;
  /// @param peek  returns the current state of a key; called often
  /// @param is_paused  whether CLIENT PAUSE currently holds back writes, or reads
  blocked_clients(look l, pause_check is_paused) : look_(std::move(l)), is_paused_(std::move(is_paused)) {}

  std::size_t size() const { return size_; }

  /// Blocks a client whose command found no data. If data has arrived since, the command is retried.
  void add(connection& c, time_of_day now);
  void remove(connection& c);
  /// Unblocks a blocked client with `reply`. If a retry is in flight and finds data, the client gets that.
  void end(connection& c, std::string answer);

  /// Marks a key as ready: it may have changed. Touches neither clients nor the keyspace, so it is safe
  /// during a write.
  void fill(int database, std::string_view key);
  void fill_all();
  bool has_ready_keys() const { return !ready_keys_.empty(); }
  /// Retries or unblocks the clients of the ready keys. Precondition: no write or snapshot install is in
  /// progress.
  void serve_ready_keys();

  void time_is(time_of_day now);
  /// The earliest timeout of any blocked client.
  time_of_day next_end() const { return ends_.empty() ? time_of_day::max() : ends_.begin()->first.first; }

  static constexpr std::string_view nothing = "*-1\r\n";
  /// The reply to a blocked XREADGROUP whose stream was deleted.
  static constexpr std::string_view stream_is_gone = "-UNBLOCKED the stream key no longer exists\r\n";

 private:
  struct queue {
    std::map<std::uint64_t, connection*> clients; ///< by sequence number
    std::size_t tries = 0;                        ///< retries in flight; those clients are not in `clients`
    bool is_ready = false;                        ///< the key is in `ready_keys_`
  };
  using queues = std::map<std::string, queue, std::less<>>;

  void serve(int database, std::string_view key);
  void end_groups(int database, std::string_view key);
  connection* next(int database, std::string_view key);
  static bool has_news(const blocked_command& b, std::string_view key, const kv::holding& held);
  void leave_queues(const blocked_command& b);
  void end_try(blocked_command& b);
  void remove_if_unused(queues& all, queues::iterator which);

  look look_;
  pause_check is_paused_;
  std::deque<std::pair<int, std::string>> ready_keys_; ///< database and key, in the order of their changes
  std::array<queues, databases> queues_;
  std::map<std::pair<time_of_day, std::uint64_t>, connection*> ends_; ///< of queued clients only
  std::uint64_t last_turn_ = 0;
  std::size_t size_ = 0;
};

} // namespace troupe::redis
