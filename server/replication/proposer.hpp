#pragma once
// The leader's side of a write: it admits the writes of all nodes, and proposes them to Raft. Scripts and
// expensive writes wait for their trial: see docs/decisions/0021-script-effects.md and 0036-trials.md.

#include "server/replication/admission_filter.hpp"
#include "server/replication/context.hpp"

#include <deque>
#include <map>

namespace troupe::replication {

class proposer {
 public:
  /// Sees each admitted write before it is proposed, and may replace it with its error.
  using write_screen = std::function<void(cluster::payload_header& header, raft::entry_data& write)>;
  /// Executes a write as the entry at `index`, and replaces it with the data to log there. Returns whether
  /// another write may be tried in the same batch.
  using trial = std::function<bool(log_index index, raft::entry_data& write)>;
  /// The node must retransmit its writes.
  struct rejection {
    replica_id to;
    std::uint64_t round;
  };
  using deferred_requests = std::vector<std::pair<replica_id, cluster::forward_request>>;

  proposer(const context& node, write_screen screen) : context_(node), screen_(std::move(screen)) {}

  /// Whether this node leads, has applied all earlier terms, and knows the time.
  bool is_ready() const { return term_.is_ready; }
  /// Returns the requests that have arrived too early. The caller passes them in again.
  deferred_requests become_ready();
  void on_leader_changed() { term_ = {}; }

  /// Does nothing unless this node is the leader. The sender retransmits when it learns of the new one.
  std::optional<rejection> on_forward_request(replica_id from, cluster::forward_request request);
  /// Proposes an entry without a sequence number, which nobody retransmits.
  void propose_own(raft::entry_data write) { enqueue({{context_.self(), 0, {}}, std::move(write)}); }
  std::optional<rejection> on_outcome(const raft::proposal_outcome& outcome);
  /// @param bytes  the size of the entries that have been applied
  void on_applied(std::size_t bytes);
  /// The size of the writes that are waiting or proposed.
  std::size_t unapplied_bytes() const { return term_.unapplied_bytes; }

  /// False until the last requested timestamp is committed, and while trials need the log to stay as it is.
  /// Their entries advance time too.
  bool may_request_timestamp() const {
    return term_.is_ready && !term_.is_timestamp_requested && term_.waiting.empty();
  }
  /// Makes Raft append an empty entry.
  void request_timestamp() { context_.out.needs_timestamp = term_.is_timestamp_requested = true; }

  bool is_trial_due() const { return !term_.waiting.empty() && is_drained(); }
  /// Tries a batch of the waiting writes, and proposes it for exactly that position of the log.
  /// @param time  the timestamp that its entries will have
  void run_trials(wall_time time, const trial& try_write);

 private:
  struct write_origin {
    replica_id from;
    std::uint64_t round;
    cluster::write_id id;
  };
  struct waiting_write {
    write_origin origin;
    raft::entry_data data;
    bool needs_trial = false;
  };
  struct term_state {
    bool is_ready = false;
    deferred_requests deferred;
    admission_filter admission;
    std::deque<waiting_write> waiting; ///< begins with a trial, or is empty
    std::size_t waiting_trials = 0;
    std::size_t unapplied_bytes = 0;
    log_index log_end; ///< the highest index that Raft has reported
    bool is_timestamp_requested = false;
    std::map<replica_id, std::uint64_t> rejected_rounds; ///< the last one of each node
  };

  /// Proposes the write, unless it or an earlier one has to wait for the end of the log.
  void enqueue(waiting_write write);
  waiting_write take_waiting();
  void propose(waiting_write write);
  std::optional<rejection> reject(replica_id from, std::uint64_t round);
  /// Whether the applied state is the state at the end of the log, as far as this router knows.
  bool is_drained() const;
  void forget_rejected_bytes();

  const context& context_;
  write_screen screen_;
  term_state term_;
  std::deque<write_origin> awaiting_outcome_; ///< in the order of the proposals, also of earlier terms
};

} // namespace troupe::replication
