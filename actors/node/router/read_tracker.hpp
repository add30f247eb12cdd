#pragma once
// Gets a read index for the reads that are submitted at a node, and passes them to that node's own router.
// docs/design/reads.md says why they are linearizable. It has no clock and no socket.

#include "actors/node/submission.hpp"

#include <deque>
#include <vector>

namespace troupe::actors {

/// A read that may be executed once the log has been applied up to `index`, but not from `deadline` on.
struct indexed_read {
  request_id id;
  troupe::command command;
  log_index index;
  instant deadline;
  state_task_ptr task = {}; ///< instead of the command
  TROUPE_FIELDS("indexed_read", id, command, index);
};

/// Why a read has timed out although it had its index.
inline constexpr auto late_read_reason =
    "timed out: this node's state machine lags, or is busy with other reads";

/// A read first waits for an index, then for room in the window, and then for the router. It can time out in
/// each of these. Call `poll` after any other function.
class read_tracker {
 public:
  /// The limits on the reads that the router has not returned, including those that have timed out.
  static constexpr std::size_t window_requests = 256;
  static constexpr std::size_t window_bytes = 16 << 20;

  struct output {
    std::optional<read_index_request> request; ///< for the leader
    std::vector<indexed_read> reads;           ///< for this node's router
    std::vector<std::pair<request_ticket, reply>> replies;
  };

  explicit read_tracker(session_id session) : session_(session) {}

  void submit(submission read) { unindexed_.push_back(std::move(read)); }
  /// Takes a read that needs no index, and gets 0. One tracker must not be given both kinds.
  void submit_stale(submission read) { indexed_.emplace_back(std::move(read), log_index{}); }
  /// Call for each change of the term or the leader.
  void on_leader(replica_id leader, term_number term);
  /// The request to this peer, or its response, may have been lost.
  void on_loss(replica_id peer);
  void on_index(const read_index_response& response, instant now);
  /// Takes a reply of this node's router. Returns false, and leaves it alone, unless it is for a read.
  bool on_reply(client_reply& message);

  /// Returns what is due.
  /// @param may_begin  false keeps further reads from the router
  output poll(instant now, bool may_begin = true);
  /// When to call `poll` again; `never` if nothing is pending.
  instant next_deadline() const;
  bool is_idle() const { return next_deadline() == never && output_.replies.empty(); }

 private:
  struct running_read {
    request_ticket ticket;
    request_id id;
    instant deadline;
    std::size_t bytes;
  };

  void expire(instant now);
  bool needs_request() const { return !unindexed_.empty() && !covered_ && leader_ != no_replica; }

  session_id session_;
  replica_id leader_ = no_replica;
  term_number term_;

  std::deque<submission> unindexed_;
  std::uint64_t last_number_ = 0;
  /// Set while the request with `last_number_` is outstanding: the last read that was submitted before it.
  std::optional<request_ticket> covered_;
  instant request_at_; ///< the earliest time for the next request

  std::deque<std::pair<submission, log_index>> indexed_;
  std::deque<running_read> running_;
  std::size_t timed_out_ = 0; ///< the callers of so many at the front of `running_` have been told
  std::size_t running_bytes_ = 0;
  output output_;
};

} // namespace troupe::actors
