#pragma once
// Numbers the writes that are submitted at a node, and gets them into the leader's log. It has no clock and
// no socket.

#include "actors/node/messages.hpp"
#include "actors/node/router/load_shedder.hpp"
#include "actors/node/router/write_window.hpp"

#include <boost/container/deque.hpp>

#include <vector>

namespace troupe::actors {

/// Follows the leader that its own Raft knows, and keeps each write until its own node has executed it. It
/// sends a write again only in a new term, after a rejection, or after a loss that it has been told of. The
/// sessions in the replicated state drop the duplicates. Call `poll` after any other function.
class forwarder {
 public:
  /// What `poll` must know of the rest of the node.
  struct situation {
    instant now;
    bool may_begin = true; ///< false holds back the writes that have no number yet
    log_index commit = {}, applied = {};
  };
  struct output {
    std::vector<router_message> requests; ///< for the leader, in order
    std::vector<failed_request> failures;
  };

  /// @param timeout  of each write
  forwarder(replica_id self, session_id session, duration timeout)
      : self_(self), session_(session), timeout_(timeout), window_(self, timeout), shedder_(target_delay()) {}

  /// @param write  a `write_call` or an `admin_operation`
  void submit(submission write);
  /// Call for each change of the term or the leader.
  /// @param leader  `no_replica` if there is none
  void on_leader(replica_id leader, term_number term, instant now);
  /// The peer may not have got the writes up to this number, or its rejections of them may be lost.
  void on_loss(replica_id peer, instant now, std::uint64_t last_number = UINT64_MAX);
  void on_rejection(replica_id peer, const write_rejected& rejection, instant now);
  void on_delivered(replica_id peer, const delivery_probe& probe, instant now);
  /// The answer to a `delivery_probe` may have been lost.
  void repeat_probe() { is_probe_due_ = true; }
  /// The write was committed, but it was not its turn.
  void on_skipped(std::uint64_t number, instant now);
  /// Takes the progress of any member, also of this one.
  void on_executed(replica_id member, const writes_executed& progress, instant now);
  void on_session(const current_session& report, instant now);
  void on_conditions(const node_conditions& conditions, instant now);

  /// Returns what is due.
  output poll(const situation& node);
  /// When to call `poll` again; `never` if nothing is pending.
  instant next_deadline() const;
  /// Returns the writes that have been numbered since the last call.
  std::vector<awaited_write> take_awaited() { return std::exchange(awaited_, {}); }

  /// Whether the session is committed, so that writes can be sent.
  bool is_open() const { return state_ == session_state::open; }
  /// Whether another process has opened a session for this node. No further write can succeed.
  bool is_replaced() const { return state_ == session_state::replaced; }

 private:
  enum class session_state { opening, open, replaced };
  struct numbered_write {
    node_request request;
    request_ticket ticket;
    caller_ptr caller;
    instant deadline;
    bool is_sent = false;      ///< a copy is in the leader's log, or on its way there
    std::uint64_t sent_as = 0; ///< `sends_`, after that copy

    std::uint64_t number() const { return request.sequence->number; }
    bool is_among_first(std::uint64_t sends) const { return is_sent && sent_as <= sends; }
  };

  /// A `std::deque` would allocate for every second write.
  template <class Write>
  using write_queue =
      boost::container::deque<Write, void,
                              boost::container::deque_options_t<boost::container::block_size<64>>>;

  struct catch_up {
    instant since;
    log_index index;
  };
  struct sent_copies {
    term_number term;
    std::optional<log_index> commit;
  };

  void release_up_to(std::uint64_t last_number, instant now);
  void pause_before_retransmission(instant now);

  void expire(instant now);
  bool may_send_copies(const situation& node);
  void retransmit(const situation& node);
  void number_queued(instant now);
  void number_first(instant now);
  bool is_too_late(const submission& write, instant now);
  void shed_load(instant now);
  /// A write that has waited no longer than this always gets its chance.
  duration target_delay() const { return timeout_ / 10; }
  void refuse_first(const char* reason);
  void send(numbered_write& write);

  replica_id self_;
  session_id session_;
  duration timeout_;
  session_id replaces_;
  session_state state_ = session_state::opening;
  bool is_opening_sent_ = false;
  replica_id leader_ = no_replica;
  std::pair<replica_id, term_number> receiver_{no_replica, {}}; ///< the last leader, with its term

  write_queue<submission> queued_;     ///< without a number, so these can still fail without effect
  write_queue<numbered_write> writes_; ///< also those that have timed out, because later ones wait for them
  std::size_t timed_out_ = 0;          ///< the callers of so many at the front of `writes_` have been told
  std::uint64_t last_number_ = 0;
  std::vector<awaited_write> awaited_;
  write_window window_;
  load_shedder shedder_;
  instant disk_full_since_ = never;

  /// After a rejection, the writes behind it are rejected too. So no new one is sent until all are complete.
  bool is_draining_ = false;
  bool may_duplicate_ = false;       ///< the writes that are to be sent again may be in the log already
  std::optional<catch_up> catch_up_; ///< before they are
  sent_copies copies_;               ///< the last time that they were
  std::uint64_t sends_ = 0, sends_before_snapshot_ = 0;
  bool is_probe_due_ = false;
  instant retransmit_at_ = never; ///< until then, nothing is sent
  instant check_at_ = never;      ///< for timeouts
  duration pause_{0};             ///< before the last retransmission
  output output_;
};

} // namespace troupe::actors
