#pragma once
// The leader's side of a write: it admits the writes of all nodes, and proposes them to Raft. Scripts and
// expensive writes wait for their trial: see server/docs/design/scripts.md.
// Writes also wait while the disks need a snapshot first, or the writes in flight may fill the memory.

#include "server/replication/admission_filter.hpp"
#include "server/replication/context.hpp"
#include "server/replication/write_screen.hpp"

#include <deque>
#include <map>

namespace troupe::replication {

class proposer {
 public:
  enum class trial_result {
    continues,   ///< the entry now has the data to log
    ends_batch,  ///< the same, but no other may be tried on this state
    screen_again ///< it does not fit as it was executed, so no other may be tried on this state either
  };
  /// Executes an entry at `index`.
  using trial = std::function<trial_result(log_index index, candidate& entry, footprint unapplied)>;
  /// Tells a node to retransmit the writes that it has forwarded in `round`.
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
  /// Proposes and tries nothing until the next `become_ready`.
  void suspend() { term_.is_ready = false; }
  void on_leader_changed();

  /// Does nothing unless this node is the leader. The sender retransmits when it learns of the new one.
  std::optional<rejection> on_forward_request(replica_id from, cluster::forward_request request);
  /// Proposes an entry without a sequence number, which nobody retransmits.
  void propose_own(raft::entry_data write) { enqueue({{context_.self(), 0, {}}, {std::move(write)}}); }
  std::optional<rejection> on_outcome(const raft::proposal_outcome& outcome);
  void on_applied();

  bool is_waiting_for_space() const { return !term_.waiting.empty() && term_.next == verdict::wait; }
  /// Call when the disks or the memory may have more room.
  void on_space_changed();

  /// False until the last requested timestamp is committed, and while trials need the log to stay as it is.
  /// Their entries advance time too.
  bool may_request_timestamp() const {
    return term_.is_ready && !term_.is_timestamp_requested &&
           (term_.waiting.empty() || is_waiting_for_space());
  }
  /// Makes Raft append an empty entry.
  void request_timestamp() { context_.out.needs_timestamp = term_.is_timestamp_requested = true; }

  bool is_trial_due() const {
    return !term_.waiting.empty() && term_.is_ready && !is_waiting_for_space() && is_drained();
  }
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
    candidate entry;
    bool is_trial = entry.needs_trial; ///< whether it needed a trial when it arrived
  };
  struct proposed_write {
    write_origin origin;
    footprint size;
  };
  struct term_state {
    bool is_ready = false;
    deferred_requests deferred;
    admission_filter admission;
    std::deque<waiting_write> waiting;
    verdict next = verdict::propose; ///< on the first waiting write
    std::size_t waiting_trials = 0;
    footprint unapplied;                                  ///< of the proposed writes
    std::deque<std::pair<log_index, footprint>> appended; ///< those of them that Raft has accepted
    log_index log_end;                                    ///< the highest index that Raft has reported
    bool is_timestamp_requested = false;
    std::map<replica_id, std::uint64_t> rejected_rounds; ///< the last one of each node
  };

  /// Proposes the write, unless it or an earlier one has to wait.
  void enqueue(waiting_write write);
  verdict screen(waiting_write& write);
  void propose_waiting();
  waiting_write take_waiting();
  void propose(waiting_write write);
  std::optional<rejection> reject(replica_id from, std::uint64_t round);
  /// Whether the applied state is the state at the end of the log, as far as this router knows.
  bool is_drained() const;
  void forget_applied();

  const context& context_;
  write_screen screen_;
  term_state term_;
  std::deque<proposed_write> awaiting_outcome_; ///< in the order of the proposals, also of earlier terms
};

} // namespace troupe::replication
