#pragma once
// The origin's side of forwarding: opens this node's session, and sends its writes to the leader until they
// are applied (server/docs/design/writes.md).

#include "server/replication/proposer.hpp"

namespace troupe::replication {

class write_forwarder {
 public:
  write_forwarder(const context& node, proposer& leader);

  replication::outbox& outbox() { return outbox_; }
  const replication::outbox& outbox() const { return outbox_; }
  /// Queues a write of the node itself. It has the same path and guarantees as the write of a client.
  void add_own(cluster::operation write) {
    outbox_.add({requesters::node{}, 0, std::move(write)}, context_.now());
  }
  /// Sends a write to the leader once. It needs no session, which a removed node lacks. The write may be lost
  /// or duplicated.
  void send_without_session(cluster::operation write);
  /// Whether an entry of this node may still be lost.
  bool is_awaiting_leader() const { return outbox_.has_in_flight() || session_ == session_state::opening; }

  /// Tracks this node's session in the replicated state. Returns false if another process has replaced it.
  bool update_session();
  /// Forwards as many queued writes as the backpressure window allows, if a leader is known. Opens the
  /// session first.
  void forward();
  /// Call when a leader becomes known. The previous one may have lost the writes.
  void on_new_leader();
  /// Retransmits after a rejection or a timeout, if that is due.
  void on_tick();
  instant next_deadline() const { return retransmit_at_; }

  void on_rejected(std::uint64_t round);
  /// Call for each applied write of this session. Returns it, unless it has no sequence number or was
  /// skipped.
  std::optional<outbox::write> on_applied(std::uint64_t sequence, bool is_skipped);
  /// Postpones the retransmission timeout.
  void on_progress(instant at) {
    last_progress_at_ = at;
    probes_ = {};
  }
  /// Call when a peer has answered the `clock_request` that was sent at this time.
  void on_round_trip(replica_id peer, instant sent_at);

 private:
  enum class session_state { closed, opening, open };
  /// The round trips to the leader since the last progress; see `on_timeout`.
  struct probe_state {
    int completed = 0;
    instant started_at = never; ///< of the one in progress
  };

  void on_timeout();
  /// Sends all unapplied writes again, in a new round.
  void retransmit();
  void send_to_leader(std::vector<raft::entry_data> writes);

  const context& context_;
  proposer& leader_;
  replication::outbox outbox_;
  session_state session_ = session_state::closed;
  term_number leader_term_;       ///< of the leader that the writes were last sent to
  std::uint64_t round_;           ///< counts up with each retransmission
  instant retransmit_at_ = never; ///< set once the leader has rejected this round
  instant last_progress_at_;      ///< when the wait for the leader began, or a write was last applied
  probe_state probes_;
};

} // namespace troupe::replication
