#pragma once
// Decides up to which write a node may answer. Unless it and all voters run one program, that is as far as a
// majority has computed the same replies. docs/design/node.md gives the reasons. It has no clock or socket.

#include "actors/node/applier/reply_notes.hpp"
#include "actors/node/messages.hpp"

#include <deque>
#include <map>

namespace troupe::actors {

/// A position is the index of the last write, as in `reply_hashes`.
class reply_quorum {
 public:
  reply_quorum(replica_id self, session_id session, const reply_notes& last_run);

  // ---- from the log

  /// @param after  the hashes after that write
  void on_write(const reply_checkpoint& after);
  /// Call at the start, and when the voters or their sessions may have changed.
  void on_members(const node_members& members);
  /// The writes up to here need no further comparison, as when they have a record.
  void confirm(log_index last_write);
  /// Call after each record. Forgets the hashes that it covers.
  void on_record(log_index mark);
  /// The state has been replaced. The writes in a snapshot count as confirmed.
  void on_snapshot(const reply_hashes& hashes);

  // ---- from the peers

  void on_programs(const std::vector<peer_program>& programs);
  void on_vote(replica_id from, computed_replies message);
  /// Compares the votes that this node has reached, and returns the answers to the questions among them.
  std::vector<std::pair<replica_id, computed_replies>> compare(const reply_vote& own);

  // ---- results

  /// Whether replies wait for the voters.
  bool is_waiting() const { return has_other_program_ || confirmed_ < waits_up_to_; }
  log_index confirmed() const { return confirmed_; }
  bool is_all_confirmed() const { return confirmed_ >= last_write_; }
  /// Whether a peer has applied a record of this index or a later one.
  bool has_peer_recorded(log_index index) const;
  /// The voters whose replies differ from this node's.
  std::vector<replica_id> dissenters() const;
  /// Adds the former voters that this node's vote depends on.
  void add_witnesses(reply_vote& own) const;
  /// @param applied  the hashes after the last entry
  void update(reply_notes& notes, const reply_checkpoint& applied) const;

 private:
  struct peer {
    peer_program program;
    std::vector<session_id> sessions; ///< those in which it has run this node's program, without a break
    log_index listens_up_to;          ///< see `reply_notes::listeners`

    std::vector<computed_replies> ahead; ///< the votes that this node has not reached yet
    log_index recorded;
    reply_vote matched;   ///< the last one that was equal to this node's hashes
    log_index differs_at; ///< the position of a later one that was not; 0 if there is none

    bool is_listening() const { return program.is_same && program.is_reached; }
  };
  /// The writes up to `last_write` may have been confirmed by a majority of these.
  struct former_voters {
    log_index last_write;
    std::vector<replica_id> voters;
  };

  void check_programs();
  const reply_checkpoint* find_write(log_index index) const;
  void compare(peer& other, const reply_vote& vote);
  computed_replies answer(const reply_hashes& asked, const reply_vote& own) const;
  const reply_vote* vote_on(log_index position, replica_id member, const reply_vote& own) const;
  bool has_majority(log_index position, const std::vector<replica_id>& voters, const reply_vote& own,
                    bool needs_witnesses) const;

  replica_id self_;
  session_id session_;
  node_members members_;
  std::map<replica_id, peer> peers_;
  std::deque<reply_checkpoint> writes_; ///< those without a record
  std::deque<former_voters> former_;
  log_index last_write_, recorded_, confirmed_;
  bool has_other_program_ = true;
  log_index waits_up_to_; ///< the last write from before all ran one program
};

} // namespace troupe::actors
