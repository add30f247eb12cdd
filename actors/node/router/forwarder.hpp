#pragma once
// Gets the writes that are submitted at a node to the leader, and their replies back. It has no clock and no
// socket, so a real node and the in-process cluster run the same code.

#include "actors/node/submission.hpp"

#include <boost/container/small_vector.hpp>

#include <deque>
#include <map>
#include <vector>

namespace troupe::actors {

/// Follows the leader that its own Raft knows. A node that has been sent a write owes a response, so the
/// forwarder sends it there again only after a rejection, or after a loss that it has been told of. The
/// sessions in the replicated state drop the duplicates. Call `poll` after any other function.
class forwarder {
 public:
  /// The limits on writes without a reply. Later ones wait here, which bounds the leader's queues.
  static constexpr std::size_t window_requests = 4'096;
  static constexpr std::size_t window_bytes = 16 << 20;

  struct output {
    std::vector<node_request> requests;  ///< for the leader, in order
    std::optional<open_session> opening; ///< for the leader
    std::vector<std::pair<request_ticket, reply>> replies;
    std::vector<std::pair<request_ticket, admin_result>> admin_results;
  };

  forwarder(replica_id self, session_id session) : self_(self), session_(session) {}

  void submit(submission write) { queued_.push_back(std::move(write)); }
  /// Call for each change of the role, the term or the leader.
  /// @param leader  `no_replica` if there is none
  void on_leader(replica_id leader, instant now);
  /// The peer may not have got the writes up to this number, or its responses to them may be lost.
  void on_loss(replica_id peer, instant now, std::uint64_t last_number = UINT64_MAX);
  /// The peer has not taken this write, or it could not be sent.
  void on_rejection(replica_id peer, const request_id& id, instant now);
  /// Takes the response of any node. It ignores those to earlier starts, and other messages.
  void on_message(replica_id from, node_message message, instant now);

  /// Returns what is due.
  /// @param may_begin  false holds back the writes that have not been sent yet
  output poll(instant now, bool may_begin = true);
  /// When to call `poll` again; `never` if nothing is pending.
  instant next_deadline() const;

  /// Whether the session is committed, so that writes can be sent.
  bool is_open() const { return state_ == session_state::open; }
  /// Whether another process has opened a session for this node. No further write can succeed.
  bool is_replaced() const { return state_ == session_state::replaced; }

 private:
  enum class session_state { opening, open, replaced };
  struct sent_write {
    node_request request;
    instant deadline;
    boost::container::small_vector<replica_id, 2> receivers{}; ///< those that owe a response

    std::uint64_t number() const { return request.sequence->number; }
    void release(replica_id receiver);
  };
  using write_map = std::map<request_ticket, sent_write>;

  write_map::iterator find(const request_id& id);
  /// Forgets the write. Returns its ticket if the caller still waits for the reply.
  std::optional<request_ticket> complete(const request_id& id);
  void on_reply(client_ok& response);
  void on_session(session_id current, instant now);

  void expire(instant now);
  void retransmit(instant now);
  void send_queued();
  void send(sent_write& write);

  replica_id self_;
  session_id session_;
  session_id replaces_;
  session_state state_ = session_state::opening;
  replica_id leader_ = no_replica;

  std::deque<submission> queued_; ///< not sent yet, so these can still fail without effect
  write_map writes_;              ///< also those that have timed out, because later ones wait for them
  std::size_t sent_bytes_ = 0;
  std::uint64_t last_number_ = 0;
  request_ticket first_awaited_ = 0; ///< the callers of earlier writes have been told `unknown`
  /// After a rejection, the writes behind it are rejected too. So no new one is sent until all are complete.
  bool is_draining_ = false;

  instant retransmit_at_ =
      never;                 ///< until then, nothing is sent. While the session opens: when to ask for it
  instant check_at_ = never; ///< for timeouts
  duration pause_{0};        ///< after the last rejection
  output output_;
};

} // namespace troupe::actors
