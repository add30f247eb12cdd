#pragma once
// The leader's side of forwarding: proposes the writes of all nodes, and answers their ReadIndex requests.
// Scripts and expensive writes are tried here first: see docs/decisions/0021-script-effects.md and
// 0036-trials.md.

#include "server/actors/router/busy_meter.hpp"
#include "server/actors/router/disk_monitor.hpp"
#include "server/actors/router/timekeeper.hpp"
#include "server/cluster/admission_filter.hpp"

#include <deque>
#include <map>

namespace troupe::actors {

class leader_service {
 public:
  leader_service(const router_context& context, server_state_machine& state, timekeeper& time,
                 const disk_monitor& disk, busy_meter& busy)
      : context_(context), state_(state), time_(time), disk_(disk), busy_(busy) {}

  /// Whether this node leads, has applied all earlier terms, and knows the time.
  bool is_ready() const { return is_ready_; }
  bool has_waiting_trials() const { return !waiting_.empty(); }
  void on_leader_changed();
  /// Becomes ready if possible, and proposes the writes that have waited. Call after each message.
  void advance();

  /// Both do nothing unless this node is the leader. The sender retries when it learns of the new one.
  void on_message(replica_id from, cluster::forward_request message);
  void on_message(replica_id from, const cluster::read_index_request& request);
  /// Responds to a request that Raft or the lease has confirmed.
  void send_read_index(replica_id to, std::uint64_t request_id, log_index commit);
  /// An id that no other read of this node has in Raft.
  std::uint64_t next_read_id() { return ++last_read_id_; }

  /// @param bytes  the size of the entries that have been applied
  void on_applied(std::size_t bytes) { unapplied_bytes_ -= std::min(unapplied_bytes_, bytes); }

  void on_outcome(const raft::proposal_outcome& outcome);
  /// @param commit  the last index that Raft had sent to the router when it confirmed the read
  /// @return whether the read was this node's own
  bool on_read_ready(std::uint64_t id, log_index commit);
  /// The requester will retry.
  void on_read_rejected(std::uint64_t id) { pending_reads_.erase(id); }

  /// The batches for Raft, which may be empty. Reads wait until this leader is ready.
  actors::propose take_proposals() { return std::exchange(proposals_, {}); }
  read_requests take_reads() {
    return is_ready_ || !context_.is_leader() ? std::exchange(reads_, {}) : read_requests{};
  }

  output_queue<to_router> output;

 private:
  struct pending_proposal {
    replica_id from;
    std::uint64_t round;
    cluster::write_id id;
  };
  struct pending_read {
    replica_id from;
    std::uint64_t id; ///< chosen by the requester
  };

  struct waiting_write {
    pending_proposal origin;
    raft::entry_data request;
    bool needs_trial = false;
  };

  void try_become_ready();
  /// Proposes the write, unless it or an earlier one has to wait for the end of the log.
  void enqueue(waiting_write write);
  waiting_write take_waiting();
  /// Whether the applied state is the state at the end of the log, as far as this router knows.
  bool is_drained() const;
  void refuse_without_space(cluster::payload_header& header, raft::entry_data& write) const;
  void evaluate_batch();
  void propose(pending_proposal origin, raft::entry_data write);
  void reject(replica_id from, std::uint64_t round);

  const router_context& context_;
  server_state_machine& state_;
  timekeeper& time_;
  const disk_monitor& disk_;
  busy_meter& busy_;
  actors::propose proposals_;
  read_requests reads_;
  bool is_ready_ = false;
  cluster::admission_filter admission_;
  std::vector<std::pair<replica_id, cluster::forward_request>> deferred_; ///< received before it was ready
  std::deque<waiting_write> waiting_; ///< begins with a trial, or is empty
  std::size_t waiting_trials_ = 0;
  std::size_t unapplied_bytes_ = 0;                ///< of the writes that are waiting or proposed
  log_index log_end_;                              ///< the highest index that Raft has reported in this term
  std::deque<pending_proposal> pending_proposals_; ///< awaiting an outcome from Raft
  std::map<replica_id, std::uint64_t> rejected_rounds_; ///< the last one of each node
  std::map<std::uint64_t, pending_read> pending_reads_; ///< awaiting confirmation from Raft
  std::uint64_t last_read_id_ = 0;
};

} // namespace troupe::actors
