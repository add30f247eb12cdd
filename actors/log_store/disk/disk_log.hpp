#pragma once
// The write-ahead log: append-only segment files plus snapshot files. A write is not durable, and must not be
// acknowledged, until `write_batch` has returned.

#include "actors/log_store/disk/recover.hpp"
#include "actors/log_store/disk/snapshot_file_writer.hpp"

#include <deque>
#include <memory>

namespace troupe::disk {

struct log_options {
  /// The size at which the log rolls over to a new segment.
  std::size_t segment_bytes = std::size_t{16} << 20U;
  /// Snapshots are written and synced in chunks of this size, which bounds how long a batch waits.
  std::size_t snapshot_chunk_bytes = std::size_t{2} << 20U;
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
  std::vector<raft::snapshot_ptr> installed_snapshots;
  /// The newest local snapshot taken after the last installed one; null if none.
  raft::snapshot_ptr local_snapshot;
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
  disk_log(file_system& files, const log_identity& identity, log_options options = {});

  /// Warnings from recovery for the operator, one line each.
  const std::vector<std::string>& warnings() const { return warnings_; }
  /// Moves the recovered state out. Call it only once.
  raft::stored_state take_recovered_state() { return std::move(recovered_state_); }

  // ---- logical log

  /// Adds a write to the next batch. Does no I/O.
  void apply(const raft::storage_write& write);
  bool has_batch() const { return !next_batch_.records.empty() || next_batch_.local_snapshot; }
  batch take_batch();

  // ---- file I/O

  /// The batch is durable on return.
  /// @throws disk_error, after which all further writes fail
  void write_batch(const batch& pending);
  /// Whether a local snapshot remains to be written. The log on disk is not compacted until it is.
  bool has_pending_snapshot() const { return !failed_ && (snapshot_writer_ || queued_snapshot_); }
  /// Does one bounded step of writing the pending snapshot.
  /// @throws disk_error, after which all further writes fail
  void write_snapshot_step();
  /// Records where the log ends, so that a later loss of its tail is not mistaken for a crash.
  /// @throws disk_error
  void mark_clean_shutdown();

  /// I/O counters since the log was opened.
  std::size_t bytes_written() const { return bytes_written_; }
  std::size_t syncs() const { return syncs_; }

 private:
  /// Returns whether the identity file exists. Throws disk_error if it does not match.
  bool verify_identity(const log_identity& identity);
  void check_initialized(const recovery_result& recovery, bool has_identity);
  void open(recovery_result recovery);

  term_number term_at(log_index index) const;
  position end() const { return {last_index_, term_at(last_index_)}; }
  void track_entry(const raft::entry& entry);
  void truncate(log_index last_kept);
  void apply_snapshot(const raft::snapshot_ptr& snapshot);

  void write_installed_snapshot(const raft::snapshot_ptr& snapshot);
  void write_chunk(snapshot_file_writer& writer);
  void finish_snapshot(snapshot_file_writer& writer);
  void commit_local_snapshot();
  void cancel_local_snapshots();
  void append(const std::string& records);
  void begin_segment(std::uint64_t number);
  void mark_durable();
  void write_atomically(const std::string& name, std::string_view bytes, std::size_t reserved_bytes = 0);
  void remove_compacted_segments();
  void remove_snapshot(position last);

  file_system& files_;
  log_options options_;
  replica_id self_;
  std::vector<std::string> warnings_;
  raft::stored_state recovered_state_;

  // The logical log, including writes that are not durable yet.
  batch next_batch_;
  log_index base_; ///< the last index of the newest snapshot
  /// A run of consecutive entries with the same term.
  struct term_run {
    log_index first;
    term_number term;
  };
  std::deque<term_run> terms_;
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
  std::optional<snapshot_file_writer> snapshot_writer_;
  raft::snapshot_ptr queued_snapshot_; ///< the newest local snapshot not started yet; null if none
  bool failed_ = false;
  std::size_t bytes_written_ = 0;
  std::size_t syncs_ = 0;
};

} // namespace troupe::disk
