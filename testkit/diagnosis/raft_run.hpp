#pragma once
// What the messages of a run prove about its terms, votes and logs. Private to this folder.

#include "testkit/diagnosis/protocol.hpp"

#include <span>

namespace troupe::diagnosis {

using raft_messages = std::vector<const raft_message*>;

/// A replica whose replies take longer does not answer in the turn in which it reads the request.
inline constexpr duration prompt_reply = std::chrono::milliseconds(20);

/// Whether a message that shows the put comes from the replica to which the client has sent it.
inline bool passes_on(const message& item, const operation& put) {
  return put.attempts.back().request.to == item.from;
}

/// A real vote, whose term is that of its request.
struct vote {
  const raft_message* grant;
  const raft_message* request;
};

/// One replica's attempt to lead one term, whether it has succeeded or not.
struct candidacy {
  /// When it had won or began to act as the leader; `never` if it did neither.
  instant leads_from() const { return std::min(majority_at, first_append ? first_append->sent : never); }
  const raft_message& first_message() const { return request ? *request : *first_append; }

  replica_id replica;
  std::int64_t term = 0;
  const raft_message* request = nullptr; ///< the first one
  const raft_message* first_append = nullptr;
  raft_messages votes{};       ///< that arrived, one from each voter, in that order
  instant majority_at = never; ///< when they made a majority
};

/// A message with which a replica has first shown that it is in a term.
struct term_claim {
  const raft_message* proof;
  std::int64_t term;
};

/// Shows that a replica had entries in its log: it has sent them as a leader, or has acknowledged them.
struct possession {
  bool includes(put_index put) const;

  const raft_message* proof; ///< the replica's append or acknowledgement
  raft_messages appends;     ///< it had the entries of one of these, which are of one term
};

class raft_run {
 public:
  /// Both arguments must outlive the run.
  raft_run(const transcript& source, const protocol& roles);
  raft_run(const raft_run&) = delete;

  /// The messages that were sent in the period, including its ends.
  std::span<const raft_message> sent_between(instant from, instant until) const;
  /// The messages that reached the replica in the period, in that order.
  std::span<const raft_message* const> arrived_between(replica_id replica, instant from, instant until) const;

  /// The last append or request for votes that the message's sender had from its receiver, or null.
  const raft_message* last_request_before(const message& reply) const;
  /// The longest time from a request's arrival to a vote or an acknowledgement, here or in earlier runs.
  duration reply_delay() const { return reply_delay_; }
  /// A reply is taken to answer a request that has arrived at most this long before.
  duration reply_window() const;
  /// Like `reply_window`, for the rules that a single unusually late reply would break.
  duration wide_reply_window() const;
  /// All requests that a vote or an acknowledgement may answer, newest first.
  raft_messages requests_of(const raft_message& reply, duration window) const;
  /// Whether the protocol's acknowledgement says that entries were accepted, and not only that they arrived.
  bool acks_show_consent() const;

  /// Whether the lack of appends shows that nobody leads. Otherwise they may only not be recognized.
  bool shows_leaders() const;

  /// The last append that had reached a candidate. Null if it has taken part in another election since.
  const raft_message* last_heard(const raft_message& request) const;
  /// The highest term that the replica had shown by then, or null.
  const term_claim* term_of(replica_id replica, instant time) const;
  /// The term that the replica led at that time, as far as its own messages show, or null.
  const candidacy* leadership_of(replica_id replica, instant time) const;
  /// Whether the candidate has sent appends, or has had a majority's votes before it left the term.
  bool has_won(const candidacy& campaign) const;
  /// An append's term, or else the one that its sender led.
  std::optional<std::int64_t> term_of(const raft_message& append) const;
  /// Whether the receiver had left the append's term before it can have read the append.
  bool is_stale(const raft_message& append) const;
  /// Whether the append is stale, and its receiver has sent nothing that may acknowledge it.
  bool was_refused(const raft_message& append) const;

  /// The leader's message that a follower has passed on as this reply to a client, or else the reply itself.
  const message& origin_of(const message& reply) const;
  /// Whether the message asks its receiver to store the put. A relayed answer only reports a value, a cas
  /// also has the one that it expects, and a reply may echo the append that it answers.
  bool proposes(const raft_message& item, put_index put) const;

  /// Whether the put's entry is of the append's term: its sender was the first to replicate it, and cannot
  /// have logged it in an earlier term. Precondition: the append shows the put.
  bool is_new_in_term(put_index put, const raft_message& append) const;
  /// Whether the put can have been in the replica's log by then. It can be in any message that is not fully
  /// decoded, once the sender knows of it. A refused append does not count.
  bool may_have(replica_id replica, put_index put, instant time) const;
  std::vector<replica_id> who_may_have(put_index put, instant time) const;

  const transcript& observed;
  const protocol& known;
  std::vector<raft_message> messages; ///< in the order of sending, like all lists below
  std::vector<vote> votes;
  std::map<std::pair<std::int64_t, replica_id>, candidacy> candidacies;
  std::vector<std::vector<possession>> possessions; ///< by replica
  raft_messages first_appends;                      ///< that show each put; null if none does
  bool shows_values = false;                        ///< whether appends have the puts' values in plain text

 private:
  /// The earliest times for one put, by replica, as far as the messages before `next` show.
  struct spread {
    std::vector<instant> known;
    std::vector<instant> stored;
    std::size_t next = 0;
  };

  std::span<const raft_message* const> requests_before(const message& reply) const;
  void stop_if_asked() const;
  void measure_replies();
  const raft_message* find_relayed_answer(const operation& request) const;
  void add_request(const raft_message& request);
  void add_vote(const raft_message& grant);
  bool accepts_whole_burst(const raft_message& ack) const;
  void add_ack(const raft_message& ack);
  void claim_term(const raft_message& proof, std::int64_t term);
  void count_votes();
  bool may_carry(const raft_message& item, put_index put) const;
  spread& spread_of(put_index put) const;

  std::vector<raft_messages> arrivals_;                                 ///< by receiver
  std::map<std::pair<replica_id, replica_id>, raft_messages> requests_; ///< by link, as they arrived
  std::vector<std::vector<term_claim>> terms_;                          ///< by replica
  duration reply_delay_;
  bool pre_votes_look_real_ = false;
  std::map<std::uint64_t, const raft_message*> relayed_answers_; ///< by the serial of the client's reply
  mutable std::map<put_index, spread> spreads_;
  mutable std::size_t searches_ = 0;
};

} // namespace troupe::diagnosis
