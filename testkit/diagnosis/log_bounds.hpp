#pragma once
// What each replica's log may and must have. Private to this folder.
//
// A replica may ignore any message, so its log is known only within bounds. It MAY have what has reached it
// and fits. It MUST have what it has acknowledged, unless a later leader or a snapshot can have replaced
// that.

#include "testkit/diagnosis/log_tree.hpp"

namespace troupe::diagnosis {

/// A replica's word that its log has an entry, and all before it.
struct promise {
  log_entry entry;
  std::int64_t term;          ///< of the leader at that time
  const message* proof;       ///< an acknowledgement, or a leader's commit
  const raft_message* append; ///< that was acknowledged; null for a commit
};

/// A leader's word that an entry is committed, which no leader has said before.
struct commit {
  log_entry entry;
  std::int64_t term;    ///< of the leader
  const message* proof; ///< an append with that commit index, or the answer to the entry's put
};

/// An acknowledgement, and the appends that it may answer, newest first. They are of one leader.
struct acknowledgement {
  const raft_message* ack;
  raft_messages appends;
  std::int64_t term;
};

/// A candidate's last entry, which is outside its bounds.
struct impossible_log {
  const raft_message* request;
  log_entry last;
  std::optional<promise> broken; ///< an entry that such a log lacks
};

class log_bounds {
 public:
  /// Follows the run until its first contradiction. Both arguments must outlive the bounds.
  log_bounds(const raft_run& run, const log_tree& tree);

  bool may_have(replica_id replica, const log_entry& entry, instant time) const;
  std::vector<replica_id> who_may_have(const log_entry& entry, instant time) const;
  /// The highest index of an entry of this term that the replica may have, or 0.
  std::int64_t last_possible(replica_id replica, std::int64_t term, instant time) const;
  /// How far the leader of this term can have brought the replica's log by itself, or 0.
  std::int64_t last_replicated(replica_id replica, std::int64_t term, instant time) const;
  /// Whether the replica may have had an entry of another term at the same index.
  bool may_have_rival(replica_id replica, const log_entry& entry, instant time) const;
  /// The promises from before `made` that still bind at `time`, newest first, and cut to the part that does.
  std::vector<promise> must_have(replica_id replica, instant made, instant time) const;

  /// The time of the first contradiction, or the tree's end. The bounds say nothing about what comes later.
  instant valid_until;
  std::optional<impossible_log> impossible_request; ///< if that is the contradiction
  std::optional<acknowledgement> impossible_ack;    ///< likewise: none of its appends fits

  std::vector<std::vector<promise>> promises; ///< by replica; in the order of time, like all lists below
  std::vector<acknowledgement> acks;
  std::vector<commit> commits;
  std::vector<promise> confirmed; ///< the promises whose entry was the last in a request for votes
  raft_messages misfits; ///< the appends with entries whose previous entry the receiver cannot have had

 private:
  /// An index that only rises, from each of these times on.
  using rising_index = std::map<instant, std::int64_t>;

  struct replica_state {
    std::map<std::int64_t, rising_index> possible;   ///< by the entries' term
    std::map<std::int64_t, rising_index> replicated; ///< by the leader's term
    std::map<std::int64_t, instant> first_heard;     ///< by the leader's term
    std::set<instant> unreadable;                    ///< when such messages of leaders arrived
    std::set<append_span> early;                     ///< the appends that did not fit
    instant last_campaign = never;
  };

  /// The appends on one link that may still be waiting for a reply.
  struct link_state {
    std::size_t open = 0;
    instant latest;
    instant answered_until;
  };

  std::optional<std::int64_t> leader_term_of(const raft_message& item) const;
  void on_arrival(const raft_message& item);
  void on_unreadable(const raft_message& item);
  void on_sending(const raft_message& item);
  void on_campaign(const raft_message& request);
  void on_ack(const acknowledgement& reply);
  void on_answer(put_index put);
  void on_commit(const message& proof, std::int64_t term, std::int64_t index);
  raft_messages take_requests(const raft_message& reply);
  void give(replica_id replica, std::int64_t term, std::int64_t index, instant time);
  bool fits(replica_id replica, const append_span& span, instant time) const;
  std::int64_t last_appended(std::int64_t term, instant time) const;

  const raft_run& run_;
  const log_tree& tree_;
  std::vector<replica_state> replicas_;
  std::map<std::pair<replica_id, replica_id>, link_state> links_; ///< by leader and follower
};

} // namespace troupe::diagnosis
