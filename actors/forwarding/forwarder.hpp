#pragma once
// Gets the requests that are submitted at a node to the leader, and their replies back. It has no clock and
// no socket, so a real node and the in-process cluster run the same code.

#include "actors/forwarding/reply.hpp"
#include "protocol/node_messages.hpp"

#include <deque>
#include <map>
#include <vector>

namespace troupe::actors {

/// Numbers the requests of one start of a node, in the order of their submission.
using request_ticket = std::uint64_t;

/// The id under which other nodes and traces know a request. Its MID is unique in the cluster.
request_id make_request_id(replica_id node, session_id session, request_ticket ticket);

struct submission {
  request_ticket ticket = 0;
  troupe::command command;
  bool is_read = false;
  instant deadline;   ///< on the node's clock. It must not be before that of an earlier ticket
  request_id id = {}; ///< see `make_request_id`
  encoding::added<1, bool> is_admin = {}; ///< see `write_sequence`
  TROUPE_FIELDS("submission", id, command, is_admin);
};

/// Follows the leader that its own Raft knows, and sends every unanswered request again, in order, whenever
/// one may have been lost. The sessions in the replicated state drop the duplicates. Call `poll` after any
/// other function.
class forwarder {
 public:
  /// The limits on unanswered requests. Later ones wait here, which bounds what a resend costs.
  static constexpr std::size_t window_requests = 4'096;
  static constexpr std::size_t window_bytes = 16 << 20;

  struct output {
    std::vector<node_request> requests;  ///< for the leader, in order
    std::optional<open_session> opening; ///< for the leader
    std::vector<std::pair<request_ticket, reply>> replies;
  };

  forwarder(replica_id self, session_id session) : self_(self), session_(session) {}

  void submit(submission request) { queued_.push_back(std::move(request)); }
  /// Call for each change of the role, the term or the leader.
  /// @param leader  `no_replica` if there is none
  void on_leader(replica_id leader, instant now);
  /// A connection to or from this peer has been established. Its predecessor may have lost messages.
  void on_connected(replica_id peer, instant now);
  /// Takes the answer of any node's router. It ignores those to earlier starts, and requests.
  void on_message(node_message message, instant now);

  /// Returns what is due.
  /// @param may_begin  false holds back the requests that have not been sent yet
  output poll(instant now, bool may_begin = true);
  /// When to call `poll` again; `never` if nothing is pending.
  instant next_deadline() const;

  replica_id leader() const { return leader_; }
  /// Whether the session is committed, so that requests can be sent.
  bool is_open() const { return state_ == session_state::open; }
  /// Whether another process has opened a session for this node. No further write can succeed.
  bool is_replaced() const { return state_ == session_state::replaced; }

 private:
  enum class session_state { opening, open, replaced };
  struct sent_request {
    node_request request;
    instant deadline;
    instant sent_at;
  };
  using request_map = std::map<request_ticket, sent_request>;

  /// Returns the map that holds the request, and its position there, or null.
  std::pair<request_map*, request_map::iterator> find(const request_id& id);
  void on_answer(client_ok& answer);
  void on_refusal(const request_id& id, const std::string* reason, instant now);
  void on_session(session_id current, instant now);
  void finish(request_map& from, request_map::iterator position, reply result);

  void expire(instant now);
  bool is_overdue(instant now) const;
  void resend(instant now);
  void send_queued(instant now);
  void send(sent_request& sent, instant now);

  replica_id self_;
  session_id session_;
  session_id replaces_;
  session_state state_ = session_state::opening;
  replica_id leader_ = no_replica;

  std::deque<submission> queued_; ///< not sent yet, so these can still fail without effect
  request_map writes_;            ///< also those that have timed out, because later ones wait for them
  request_map reads_;
  std::size_t sent_bytes_ = 0;
  std::uint64_t last_number_ = 0;
  request_ticket first_awaited_write_ = 0; ///< the callers of earlier ones have been told `unknown`

  instant resend_at_ = never; ///< until then, nothing is sent. Before the session is open: when to ask for it
  instant check_at_ = never;  ///< for timeouts
  int backoff_ = 1;
  output output_;
};

} // namespace troupe::actors
