#pragma once
// Clients that wait for data: their BLPOP has found nothing, for example.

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

/// A client's command that can wait, from its arrival to its answer.
struct blocked_command {
  troupe::command words;
  int database;
  const kv::command_info* row;
  std::uint64_t turn = 0; ///< clients are served in this order; 0: it has not had to wait yet

  // What follows is known once it waits.
  std::vector<std::string> keys{}; ///< any of them will do
  /// Of the keys, when it looked. Entries of a stream stay when they are read: so a client waits for changes.
  std::vector<std::uint64_t> versions{};
  time_of_day until{};
  std::optional<std::string> tried{}; ///< the key that has something for it: it tries to get that now
  std::string last_answer{};          ///< if that fails as well; empty: it goes on waiting
};

/// Each key has a queue. When it gets elements, as many clients try to take them: each by a write through the
/// log, so that another server's clients can't take the same. Whoever comes too late is in its old place
/// again.
class blocked_clients {
 public:
  using look = std::function<kv::holding(int database, std::string_view key)>;
  using pause_check = std::function<bool(bool writes)>;
  /// @param l  what a key holds at this moment; it is asked again and again
  /// @param is_paused  whether CLIENT PAUSE currently holds back writes, or reads
  blocked_clients(look l, pause_check is_paused) : look_(std::move(l)), is_paused_(std::move(is_paused)) {}

  std::size_t size() const { return size_; }

  /// This client has found nothing. If there is something by now, it tries again soon.
  void add(connection& c, time_of_day now);
  /// It waits no longer.
  void remove(connection& c);
  /// Lets it wait no longer, unless it is about to get something. Precondition: it waits.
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
  /// When somebody has waited long enough, next.
  time_of_day next_end() const { return ends_.empty() ? time_of_day::max() : ends_.begin()->first.first; }

  /// What a client is told when its time is over.
  static constexpr std::string_view nothing = "*-1\r\n";
  /// What a consumer is told when the stream that it reads was removed, and its group with it.
  static constexpr std::string_view stream_is_gone = "-UNBLOCKED the stream key no longer exists\r\n";

 private:
  struct queue {
    std::map<std::uint64_t, connection*> clients; ///< by their turns
    std::size_t tries = 0;                        ///< of clients that have left it to get an element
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
  std::map<std::pair<time_of_day, std::uint64_t>, connection*> ends_; ///< of those that are in queues
  std::uint64_t last_turn_ = 0;
  std::size_t size_ = 0;
};

} // namespace troupe::redis
