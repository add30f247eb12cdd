#pragma once
// Rebuilds the replicated state from one node's directory, without modifying it. All functions throw
// disk_error, with advice for the operator.

#include "actors/disk/recover.hpp"
#include "server/disk/log_history.hpp"
#include "server/store/replicated_store.hpp"

namespace troupe::recovery {

/// What to do with a directory that is known to lack entries.
enum class if_incomplete { refuse, salvage };

/// The current log of a data directory.
struct stored_log {
  disk::log_identity owner;
  raft::stored_state state;
  std::string damage{}; ///< the evidence, if only a part of the log could be salvaged

  /// The last entry, committed or not.
  disk::position end() const;
};
/// The result must not outlive `files`.
stored_log read_log(disk::file_system& files, if_incomplete policy);

/// Whether `a` is the better log to restore, by the rule that Raft's elections use (section 5.4.1). The index
/// alone would prefer a deposed leader, whose log is long but lacks what its successor has committed.
bool is_more_recent(const stored_log& a, const stored_log& b);

class replayed_state {
 public:
  /// Called before each write, with the number of earlier ones in its entry, and afterwards with null.
  using applying_hook = std::function<void(const raft::entry*, std::size_t offset)>;

  /// The state after the last entry, committed or not, since any may have been acknowledged. A node is
  /// incomplete until it has received the entry by which it joined.
  replayed_state(const stored_log& log, if_incomplete policy, applying_hook hook = {});
  /// The state before an entry of `range`, with the first `writes` of that entry.
  replayed_state(disk::log_history& history, const disk::log_history::span& range,
                 const disk::log_identity& owner, log_index before, std::size_t writes,
                 applying_hook hook = {});

  /// The index of the snapshot from which the replay began; 0 if there was none.
  log_index base() const { return base_; }
  /// The result must not outlive this object.
  /// @param max_version  the highest cluster version that this program supports
  store::backup_view take_backup(std::uint32_t max_version = cluster::latest_cluster_version);

 private:
  void load(const raft::snapshot_ptr& snapshot);
  void apply(const raft::entry& entry, std::size_t max_writes = SIZE_MAX);
  void apply_write(const raft::entry& entry, const cluster::log_payload* payload, std::size_t offset);
  void report(const raft::entry* entry, std::size_t offset = 0) const;

  store::replicated_store store_;
  applying_hook hook_;
  log_index base_;
  disk::position applied_;
};

} // namespace troupe::recovery
