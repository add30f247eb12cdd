#pragma once
// The requests that wait in BLPOP, XREAD and similar commands (compare blocked.c in Redis; see
// server/docs/design/clients.md).

#include "server/replication/requester.hpp"
#include "server/router/clients/response_builder.hpp"
#include "server/router/clients/withheld_replies.hpp"
#include "server/store/keyspace.hpp"

#include <array>
#include <deque>
#include <map>

namespace troupe::router {

/// The requests that compete for the same elements of a key form a FIFO queue. When it has elements, only as
/// many requests are retried as it takes to consume them. A retry goes through the Raft log, so clients of
/// different nodes cannot pop the same element. A request that loses the race keeps its position.
///
/// It reads the keyspace only between entries. A request is queued at the state in which it found no data, so
/// no wake-up is lost.
class blocked_requests {
 public:
  blocked_requests(const store::keyspace& keyspace, response_builder& responses, withheld_replies& withheld)
      : keyspace_(keyspace), responses_(responses), withheld_(withheld) {}

  /// Whether the request is a blocking command.
  static bool may_block(const cluster::store_request& request);
  /// Takes over a blocking command until its final reply.
  void add(cluster::store_request request, instant now);
  bool is_empty() const { return waiters_.empty(); }

  bool has_attempts() const { return !attempts_.empty() || !ready_keys_.empty(); }
  /// The attempts that the caller must execute, including the first ones. Serves the ready keys first.
  std::vector<replication::pending_request> take_attempts();
  /// Call immediately after executing an attempt.
  void on_result(cluster::request_key key, store::result result, instant now);
  /// Call for the events of every entry.
  void on_events(const std::vector<store::event>& events);
  void signal_all_keys_ready();
  /// Redirects the requests whose slot has left. Call whenever the shard's state has changed.
  void on_shard_changed(instant now);

  /// Why a request ends without data.
  enum class end_reason : unsigned char { timeout, unblocked_with_error, abandoned };
  /// Ends a request. One with an attempt in flight ends only if that finds nothing.
  void unblock(cluster::request_key key, end_reason reason);
  /// Ends a request instead of executing the attempt that `take_attempts` has returned for it.
  /// One that has not blocked yet is probed first, for `request_abandoned::had_data`.
  void abandon_attempt(cluster::request_key key);
  void cancel(cluster::request_key key);
  /// Sets the mode of CLIENT PAUSE, which holds back the retries of the commands that it covers.
  void set_pause(resp::pause_mode mode);
  void handle_timeouts(instant now);
  instant next_deadline() const { return deadlines_.empty() ? never : deadlines_.begin()->first.first; }

 private:
  /// The type that a request needs, and its consumer group. Each group gets all entries of a stream.
  using source = std::pair<std::string_view, std::optional<std::string>>;

  struct waiter {
    cluster::request_key key;
    cluster::database_index database = 0;
    troupe::command command;
    const store::command_info* info = nullptr;
    instant arrived_at;
    cluster::caller caller{};
    // The remaining fields are set when the command first blocks.
    std::uint64_t sequence = 0;         ///< requests are served in this order
    std::vector<std::string> keys{};    ///< any one of them can unblock the request
    std::size_t count = 1;              ///< the most elements that it takes from a key
    std::optional<std::string> group{}; ///< of XREADGROUP
    /// The key versions at the last attempt. XREAD consumes nothing, so it waits for a change.
    std::vector<std::uint64_t> versions{};
    instant deadline = never;
    std::vector<std::string> claims{}; ///< the keys that its retry counts on; empty unless one is in flight
    /// Set by an `unblock` during an attempt.
    std::optional<end_reason> unblocked{};

    bool has_blocked() const { return sequence != 0; }
    /// Whether the result of an attempt is outstanding.
    bool has_attempt() const { return !claims.empty() || !has_blocked(); }
    source awaited() const { return {info->blocks_on, group}; }
  };
  struct queue {
    std::map<std::uint64_t, waiter*> waiters; ///< by sequence number
    /// The elements that the retries in flight may take. Those requests are not in `waiters`.
    std::size_t claimed = 0;
  };
  struct awaited_key {
    std::map<source, queue> queues;
    bool is_ready = false; ///< the key is in `ready_keys_`
  };
  using awaited_keys = std::map<std::string, awaited_key, std::less<>>;

  void attempt(const waiter& request, cluster::blocking_phase phase);
  void block(waiter& request, instant now);
  void finish(waiter& request, store::result result);
  void finish(waiter& request, end_reason reason);
  void remove(waiter& request);

  void signal_key_ready(cluster::database_index database, std::string_view key);
  void serve_ready_keys();
  void serve(cluster::database_index database, const std::string& key);
  void serve(cluster::database_index database, const std::string& key, const source& awaited, queue& line);
  void retry(waiter& request, const std::string& key, cluster::blocking_phase phase);
  void leave_queues(const waiter& request);
  void finish_retry(waiter& request);
  void remove_if_unused(const waiter& request, std::string_view key);

  const store::keyspace& keyspace_;
  response_builder& responses_;
  withheld_replies& withheld_;
  cluster::shard_state_ptr shard_; ///< as of `on_shard_changed`
  std::map<cluster::request_key, waiter> waiters_;
  std::array<awaited_keys, resp::database_count> keys_;
  std::deque<std::pair<cluster::database_index, std::string>> ready_keys_; ///< in the order of their changes
  std::map<std::pair<instant, std::uint64_t>, waiter*> deadlines_;         ///< of queued requests only
  std::vector<replication::pending_request> attempts_;
  std::uint64_t last_sequence_ = 0;
  resp::pause_mode pause_ = resp::pause_mode::none;
};

} // namespace troupe::router
