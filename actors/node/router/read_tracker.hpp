#pragma once
// Gets a read index for the reads that are submitted at a node, and passes them to that node's applier.
// docs/design/reads.md says why they are linearizable. It has no clock and no socket.

#include "actors/node/messages.hpp"

#include <deque>
#include <vector>

namespace troupe::actors {

/// Why a read has timed out although it had its index.
inline constexpr auto late_read_reason =
    "timed out: this node's state machine lags, or is busy with other reads";

/// A read first waits for an index, then for room in the window, and then for the applier. It can time out in
/// each of these. Call `poll` after any other function.
class read_tracker {
 public:
  /// The limits on the reads that the applier has not reported as finished, including those that have timed
  /// out.
  static constexpr std::size_t window_requests = 256;
  static constexpr std::size_t window_bytes = 16 << 20;

  struct output {
    std::optional<read_index_request> request; ///< for the leader
    std::vector<indexed_read> reads;           ///< for the applier
    std::vector<failed_request> failures;
  };

  explicit read_tracker(session_id session) : session_(session) {}

  void submit(submission read) { unindexed_.push_back(std::move(read)); }
  /// Takes a read that needs no index from the leader. One tracker must not be given both kinds.
  void submit_indexed(indexed_read read) { indexed_.push_back(std::move(read)); }
  /// Call for each change of the term or the leader.
  void on_leader(replica_id leader, term_number term);
  /// The request to this peer, or its response, may have been lost.
  void on_loss(replica_id peer);
  void on_index(const read_index_response& response, instant now);
  /// The applier finishes the reads in order.
  void on_finished(std::size_t count);

  /// Returns what is due.
  /// @param may_begin  false keeps further reads from the applier
  output poll(instant now, bool may_begin = true);
  /// When to call `poll` again; `never` if nothing is pending.
  instant next_deadline() const;

 private:
  struct running_read {
    request_ticket ticket;
    caller_ptr caller; ///< null once it has timed out
    instant deadline;
    std::size_t bytes;
  };

  void expire(instant now, std::vector<failed_request>& failures);
  bool needs_request() const { return !unindexed_.empty() && !covered_ && leader_ != no_replica; }

  session_id session_;
  replica_id leader_ = no_replica;
  term_number term_;

  std::deque<submission> unindexed_;
  std::uint64_t last_number_ = 0;
  /// Set while the request with `last_number_` is outstanding: the last read that was submitted before it.
  std::optional<request_ticket> covered_;
  instant request_at_; ///< the earliest time for the next request

  std::deque<indexed_read> indexed_;
  std::deque<running_read> running_;
  std::size_t timed_out_ = 0; ///< the callers of so many at the front of `running_` have been told
  std::size_t running_bytes_ = 0;
};

} // namespace troupe::actors
