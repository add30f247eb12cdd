#pragma once
// Checks a node's replay against the hashes in its own directory, which needs no leader.

#include "actors/node/applier/reply_ledger.hpp"
#include "protocol/raft/step.hpp"

#include <deque>

namespace troupe::actors {

/// The hashes that the ledger must have after this entry.
struct reply_checkpoint {
  log_index index;
  term_number term;
  std::uint64_t marked = 0, running = 0;
  bool operator==(const reply_checkpoint&) const = default;
  TROUPE_FIELDS("reply_checkpoint", index, term, marked, running);
};

/// A replay that misses a checkpoint is in doubt: the earlier run may have been the wrong one. The node then
/// takes no part in the comparison, until a record decides.
class replay_check {
 public:
  replay_check() = default;
  /// Takes the checkpoint of the last stop, and the records that are not known to be committed. Raises the
  /// commit index to that stop, so that the replay gets there without a leader.
  replay_check(raft::stored_state& log, const reply_checkpoint& last_stop);

  /// Call after each entry.
  void on_entry(log_index index, const reply_hashes& hashes) {
    if (doubt_ || !expected_.empty())
      check(index, hashes);
  }
  void on_snapshot(log_index index, const reply_hashes& hashes, bool is_from_leader);
  /// The entry of this start has been applied, which ends the replay.
  void on_start(const reply_hashes& hashes);

  /// The entries whose replies differ from a checkpoint, unless records have covered them since.
  const std::optional<index_range>& doubt() const { return doubt_; }
  /// Whether the replay has passed all that the directory knows to be committed, without a doubt. Before
  /// that, a snapshot could replace the log with a wrong state.
  bool allows_snapshot(log_index applied) const { return applied >= commit_ && !doubt_; }
  reply_report report(const reply_hashes& hashes) const;

 private:
  void check(log_index index, const reply_hashes& hashes);

  std::deque<reply_checkpoint> expected_; ///< sorted by index
  log_index commit_;
  std::optional<index_range> doubt_;
  std::optional<log_index> replay_end_;
  log_index inherited_; ///< the last write in a snapshot from the leader
};

} // namespace troupe::actors
