#pragma once
// The write-ahead log: append-only segment files plus snapshot files. A write is not durable, and must not be
// acknowledged, until `write_batch` has returned.

#include "actors/log_store/disk/recover.hpp"
#include "actors/log_store/disk/snapshot_draft.hpp"

#include <deque>
#include <memory>

namespace troupe::disk {

struct log_options {
  /// The size at which the log rolls over to a new segment.
  std::size_t segment_bytes = std::size_t{16} << 20U;
  /// Snapshots are written and synced in chunks of this size, which bounds how long a batch waits.
  std::size_t snapshot_piece_bytes = std::size_t{2} << 20U;
};

/// The writes applied since the last take_batch(). They share one sync.
struct batch {
  std::string records;
  raft::hard_state hard_state; ///< after this batch
  position end;                ///< the last log position after this batch
  log_index commit;            ///< the highest known commit index
  log_index last_entry;        ///< the highest entry index in this batch; 0 if none
  /// Snapshots from the leader that replace the log. All are kept, because a crash may tear the batch after
  /// any of their records.
  std::vector<raft::snapshot_ptr> installed;
  /// The newest local snapshot taken after the last installed one; null if none.
  raft::snapshot_ptr own;
};

/// Has two sides, each of which may run on its own thread: `apply` and `take_batch` track the logical log,
/// while `write_batch` and `write_snapshot_step` do the file I/O.
///
/// A local snapshot is redundant with the log, so writing it can be deferred: `write_batch` only queues it,
/// and `write_snapshot_step` writes it when the disk is idle.
class disk_log {
 public:
  /// Opens or creates the log. Truncates a torn tail and removes obsolete files.
  ///
  /// @throws disk_error if the directory belongs to another replica, has another format version, is damaged
  ///   or is not writable
  disk_log(file_system& files, const owner& who, log_options options = {});

  /// Warnings from recovery for the operator, one line each.
  const std::vector<std::string>& remarks() const { return remarks_; }
  /// Moves the recovered state out. Call it only once.
  raft::stored_state take_found() { return std::move(found_); }

  // ---- logical log

  /// Adds a write to the next batch. Does no I/O.
  void apply(const raft::storage_write& w);
  bool has_batch() const { return !next_.records.empty() || next_.own; }
  batch take_batch();

  // ---- file I/O

  /// The batch is durable on return.
  /// @throws disk_error, after which all further writes fail
  void store(const batch& b);
  /// Whether a local snapshot remains to be written. The log on disk is not compacted until it is.
  bool has_draft() const { return !failed_ && (draft_ || next_draft_); }
  /// Does one bounded step of writing the pending snapshot.
  /// @throws disk_error, after which all further writes fail
  void write_draft();
  /// Records where the log ends, so that a later loss of its tail is not mistaken for a crash.
  /// @throws disk_error
  void mark_clean_shutdown();

  /// I/O counters since the log was opened.
  std::size_t bytes_written() const { return bytes_written_; }
  std::size_t syncs() const { return syncs_; }

 private:
  /// Returns whether the identity file exists. Throws disk_error if it does not match.
  bool is_of(const owner& who);
  void require_begun(const recovered& r, bool has_owner);
  void open(recovered r);

  term_number term_at(log_index index) const;
  position end() const { return {last_index_, term_at(last_index_)}; }
  void note_entry(const raft::entry& e);
  void truncate(log_index behind);
  void note_snapshot(const raft::snapshot_ptr& s);

  void store_installed(const raft::snapshot_ptr& s);
  void write_piece(snapshot_draft& d);
  void finish(snapshot_draft& d);
  void begin_behind_draft();
  void drop_drafts();
  void append(const std::string& records);
  void begin_segment(std::uint64_t number);
  void mark_durable();
  void write_whole(const std::string& name, std::string_view bytes, std::size_t reserved_bytes = 0);
  void remove_superseded();
  void remove_snapshot(position last);

  file_system& files_;
  log_options options_;
  replica_id self_;
  std::vector<std::string> remarks_;
  raft::stored_state found_;

  // The logical log, including writes that are not durable yet.
  batch next_;
  log_index base_; ///< the last index of the newest snapshot
  /// A run of consecutive entries with the same term.
  struct stretch {
    log_index first;
    term_number term;
  };
  std::deque<stretch> terms_;
  log_index last_index_;
  log_index taken_commit_; ///< the highest commit index in any batch taken so far

  // The state on disk.
  struct segment {
    std::uint64_t number = 0;
    log_index last_entry;
  };
  std::deque<segment> segments_; ///< the last one is the active segment
  std::size_t offset_ = 0;       ///< the append offset in the active segment
  raft::hard_state stored_hard_state_;
  position stored_base_; ///< the newest snapshot whose file and log record are both durable
  position stored_end_;
  log_index stored_commit_;
  std::optional<snapshot_draft> draft_;
  raft::snapshot_ptr next_draft_; ///< the newest local snapshot not started yet; null if none
  bool failed_ = false;
  std::size_t bytes_written_ = 0;
  std::size_t syncs_ = 0;
};

} // namespace troupe::disk
