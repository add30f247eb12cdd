#pragma once
// The write-ahead log: append-only segment files plus snapshot files. A write is not durable, and must not be
// acknowledged, until `write_batch` has returned.

#include "actors/disk/batch.hpp"
#include "actors/disk/recover.hpp"
#include "actors/disk/snapshot_file.hpp"
#include "actors/disk/storage.hpp"
#include "protocol/raft/term_index.hpp"

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>

namespace troupe::disk {

struct log_options {
  /// The size at which the log rolls over to a new segment.
  std::size_t segment_bytes = default_segment_bytes;
  /// A snapshot file is synced whenever it has grown by this much.
  std::size_t snapshot_sync_bytes = std::size_t{2} << 20U;
  /// See `recover`.
  std::size_t max_recovered_bytes = std::size_t{8} << 20U;
  /// Leaves the marker behind a batch to `write_due_marker`, unless the next batch comes first and replaces
  /// it.
  bool defers_markers = false;
};

/// The log of one replica. It has three sides, each of which may run on its own thread: `apply` and
/// `take_batch` track the logical log, `write_batch` and `remove_compacted_segment` do its file I/O, and
/// `stage_snapshot` writes local snapshots.
class disk_log {
 public:
  /// Opens or creates the log. Truncates a torn tail and removes obsolete files. An existing log
  /// also opens on a full disk.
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
  void apply(raft::storage_write write);
  bool has_batch() const { return !next_batch_.records.empty() || !next_batch_.received_parts.empty(); }
  batch take_batch();
  /// Prepares the next attempt at a batch that did not fit. The later writes join it if they have more than
  /// entries, because they may have the snapshot that ends the stall.
  batch retry_batch(batch stalled);

  // ---- file I/O

  /// Writes and syncs a batch. The result has data if the batch completes a received snapshot.
  /// @throws disk_error, also if the disk is full
  raft::staged_snapshot write_batch(batch pending);
  /// Like `write_batch`, but reports a full disk in the result. `pending` then holds what remains to be
  /// written, which must be the next batch; see `retry_batch`.
  /// @throws disk_error, after which all further writes fail
  actors::sync_result try_write_batch(batch& pending);
  /// Whether the oldest segment can be removed now. Segments are removed one at a time, because hundreds at
  /// once would delay the next batch.
  bool has_compacted_segment() const {
    return !failed_ && !is_removal_postponed_ && segments_.size() > 1 &&
           segments_.front().last_entry <= keep_after_;
  }
  /// Precondition: has_compacted_segment().
  /// @throws disk_error, after which all further writes fail
  void remove_compacted_segment();
  /// See `log_options::defers_markers`.
  bool has_due_marker() const { return is_marker_due_ && !failed_; }
  /// @throws disk_error, after which all further writes fail
  void write_due_marker();
  /// Records where the log ends, so that a later loss of its tail is not mistaken for a crash.
  /// @throws disk_error
  void mark_clean_shutdown();

  // ---- local snapshots

  /// See `snapshot_stager::write`. A snapshot with the resulting data is published without being copied.
  /// An empty part at offset 0 that is not the last one only deletes the unfinished snapshot.
  /// @throws disk_full if the snapshot does not fit, or leaves the log no room. It is then deleted, and its
  ///   remaining parts throw the same error.
  raft::staged_snapshot stage_snapshot(const raft::snapshot_part& part);

  // ---- space

  /// The space that is left for the log. The functions of this group may be called on any thread.
  actors::storage_space space() const;
  /// The size of the snapshot and of the segments, without their unused and their compacted parts.
  std::uint64_t used_bytes() const {
    const auto report = last_report();
    return report.file_bytes - report.log_bytes;
  }
  /// Whether the last batch has not fitted on the disk.
  bool is_stalled() const { return last_report().is_stalled; }
  /// It asks the file system only if the active segment is used up, so a volume that hangs does not block it.
  actors::room_level room() const;
  /// While this is set, entries with data stall when only a third of the log's space is free. That is left to
  /// the snapshot that replaces them. No-ops still fit, so a new leader can commit what precedes them.
  void keep_snapshot_room(bool is_kept) { keeps_snapshot_room_ = is_kept; }
  /// While this is set, entries stall two segments before the disk is full. That leaves room for a small
  /// snapshot that replaces the log. On a disk without any space, the replica could never catch up.
  void keep_catch_up_room(bool is_kept) { keeps_catch_up_room_ = is_kept; }

  /// The number of syncs since the log was opened. Of a snapshot, only the last sync counts.
  std::size_t syncs() const { return syncs_; }

 private:
  /// Returns whether the identity file exists. Throws disk_error if it does not match.
  bool verify_identity(const log_identity& identity);
  void check_initialized(const recovery_result& recovery, bool has_identity);
  void open(recovery_result recovery);
  void leave_recovered_segment();

  position end() const { return {terms_.last_index(), terms_.last_term()}; }
  void apply_snapshot(const raft::snapshot_ptr& snapshot);

  void resume_batch(batch& pending);
  void store_ahead_of_entries(batch& pending);
  void store_records(const batch& pending);
  void store_received_parts(batch& pending);
  void publish_snapshot(const raft::snapshot& snapshot);
  void append(const batch& pending);
  void clear_torn_tail();
  std::uint64_t bytes_to_keep_free(const batch& pending) const;
  std::size_t limit_to_snapshot_room(std::size_t segment_bytes, std::size_t needed_bytes, bool may_wait);
  std::size_t choose_segment_bytes(const std::string& name, std::size_t needed_bytes,
                                   std::uint64_t kept_bytes);
  void begin_segment(std::uint64_t number, std::size_t batch_bytes, std::uint64_t kept_bytes = 0,
                     bool may_wait = false);
  void mark_durable();
  void write_atomically(const std::string& name, std::string_view bytes, std::size_t reserved_bytes = 0);
  void remove_snapshot(position last);
  raft::staged_snapshot write_local_part(const raft::snapshot_part& part);
  void report_log_space();
  void report_local_space(const raft::staged_snapshot& staged);

  file_system& files_;
  log_options options_;
  replica_id self_;
  std::vector<std::string> warnings_;
  raft::stored_state recovered_state_;

  // The logical log, including writes that are not durable yet.
  batch next_batch_;
  raft::term_index terms_; ///< its base is the newest snapshot
  log_index taken_commit_; ///< the highest commit index in any batch taken so far

  std::atomic<bool> keeps_catch_up_room_ = false, keeps_snapshot_room_ = false;

  // The state on disk.
  struct segment {
    std::uint64_t number = 0;
    std::string name;
    log_index last_entry;
    std::uint64_t key = 0; ///< see batch_record
    std::size_t file_bytes = 0;
  };
  std::deque<segment> segments_; ///< the last one is the active segment
  std::size_t offset_ = 0;       ///< the append offset in the active segment
  std::size_t torn_bytes_ = 0;   ///< the length of the torn write at `offset_`, if it has yet to be cleared
  raft::hard_state stored_hard_state_;
  position stored_base_;                ///< the newest snapshot whose file and log record are both durable
  std::uint64_t stored_base_bytes_ = 0; ///< the size of that file
  position stored_end_;
  log_index stored_commit_;
  log_index keep_after_; ///< segments without later entries may be removed
  std::shared_ptr<segment_index> index_;
  snapshot_stager local_stager_{files_, "local", options_.snapshot_sync_bytes};
  snapshot_stager received_stager_{files_, "received", options_.snapshot_sync_bytes};
  snapshot_stager copied_stager_{files_, "copied", options_.snapshot_sync_bytes};
  bool is_marker_due_ = false;
  bool failed_ = false;
  bool is_removal_postponed_ = false; ///< until the next batch, because even a removal needed space
  std::size_t syncs_ = 0;

  /// The steps of the current batch that are done, and that a retry skips.
  struct batch_progress {
    std::size_t published_snapshots = 0;
    raft::snapshot_data_ptr copy; ///< of the next snapshot to publish, if that was not staged here
    raft::staged_snapshot received;
  };
  batch_progress progress_;
  std::optional<std::string> local_failure_; ///< why the current local snapshot was deleted

  /// What the writing threads tell `space`.
  struct space_report {
    bool is_stalled = false;
    std::uint64_t space_bytes =
        unlimited_bytes;          ///< for the log and its snapshots, when the active segment began
    std::uint64_t log_bytes = 0;  ///< compacted segments, and the unused part of the active one
    std::uint64_t file_bytes = 0; ///< all segments, and the snapshot
    log_index base;               ///< of the newest snapshot whose compacted segments have been removed
    log_index end;
    std::uint64_t unfinished_bytes = 0;
    std::uint64_t finished_bytes = 0; ///< of the newest staged local snapshot, until it is published
    log_index finished_index;
    std::weak_ptr<const raft::snapshot_data> finished;
  };
  space_report last_report() const;
  mutable std::mutex space_mutex_;
  space_report space_;
};

} // namespace troupe::disk
