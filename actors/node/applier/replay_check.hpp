#pragma once
// Checks a node's replay against the hashes in its own directory, which needs no leader.

#include "actors/node/applier/reply_ledger.hpp"
#include "actors/node/applier/reply_notes.hpp"
#include "protocol/raft/step.hpp"

#include <deque>

namespace troupe::actors {

/// A replay that misses a confirmed checkpoint is in doubt: the earlier run may have been the wrong one. The
/// node then takes no part in the comparison, until a record decides. A replay that misses only a reported
/// checkpoint can agree with the others, but not outvote any.
class replay_check {
 public:
  replay_check() = default;
  /// Takes the notes of the last run, and the records that are not known to be committed. Raises the commit
  /// index to the notes, so that the replay gets there without a leader.
  replay_check(raft::stored_state& log, reply_notes last_run);

  /// Call after each entry.
  void on_entry(log_index index, const reply_hashes& hashes) {
    if (doubt_ || !expected_.empty())
      check(index, hashes);
  }
  void on_snapshot(log_index index, const reply_hashes& hashes, bool is_from_leader);
  /// The entry of this start has been applied, which ends the replay.
  void on_start(const reply_hashes& hashes);

  /// The entries whose replies differ from a confirmed checkpoint, unless records have covered them since.
  const std::optional<index_range>& doubt() const { return doubt_; }
  /// The last write of the last confirmed checkpoint that the replay has matched.
  log_index matched() const { return matched_; }
  /// Whether the replay has passed all that the directory knows to be committed, without a doubt. Before
  /// that, a snapshot could replace the log with a wrong state.
  bool allows_snapshot(log_index applied) const { return applied >= commit_ && !doubt_; }
  reply_vote vote(const reply_hashes& hashes) const;
  /// Copies what the next run must know.
  void update(reply_notes& notes) const;

 private:
  struct expectation {
    reply_checkpoint hashes;
    bool is_confirmed = true;
  };

  void check(log_index index, const reply_hashes& hashes);

  reply_notes notes_;                ///< of the last run, but with this run's `second_hand` and `witnesses`
  std::deque<expectation> expected_; ///< sorted by index
  log_index commit_, matched_;
  std::optional<index_range> doubt_;
  std::optional<log_index> replay_end_;
};

} // namespace troupe::actors
