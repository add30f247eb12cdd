#pragma once
// Tracks how far a state has applied the log, and takes and loads its snapshots in parts. The server
// uses it too.

#include "actors/messages.hpp"
#include "actors/state/options.hpp"
#include "protocol/stable_hasher.hpp"
#include "protocol/state_checksum.hpp"
#include "protocol/state_machine.hpp"

#include <expected>
#include <memory>
#include <optional>
#include <string>

namespace troupe::actors {

/// What the router will load from storage when the node starts.
struct startup_work {
  std::uint64_t snapshot_bytes = 0;
  log_index snapshot_index = {};
  log_index commit = {}; ///< the entries up to here follow the snapshot
  /// The last stored entry that asks for a checksum, also if it is not known to be committed. 0: none.
  log_index last_checksum = {};
};

class replicated_state {
 public:
  /// @param state  must outlive this object
  /// @param version  the cluster version that labels checksums
  replicated_state(snapshottable& state, snapshot_options options, std::uint32_t version = 1)
      : state_(state), options_(std::move(options)), version_(version) {}

  /// Index and term of the last applied entry.
  log_index applied() const { return applied_; }
  term_number applied_term() const { return applied_term_; }
  wall_time applied_time() const { return applied_time_; }

  /// Called after each entry has been applied to the state.
  /// @param allocated_bytes  what applying it has allocated, if that can be much more than its size
  void record_applied(const raft::entry& entry, std::size_t allocated_bytes = 0);

  // ---- loading. The functions fail if the snapshot cannot be parsed, and propagate the
  // exceptions of `snapshot_data`.

  struct load_progress {
    raft::snapshot_ptr snapshot;
    std::uint64_t bytes = 0; ///< parsed so far
  };
  /// Aborts any snapshot that is being taken or loaded.
  void begin_load(const install_snapshot& message);
  /// Parses one chunk, and replaces the state after the last. Precondition: `loading()` is not null.
  std::expected<void, std::string> load_chunk();
  /// Loads a snapshot in one step.
  std::expected<void, std::string> load_snapshot(const install_snapshot& message);
  /// Replaces the state with a snapshot from the leader that `parsed` has read without an error.
  void load_parsed(raft::snapshot_ptr snapshot, std::unique_ptr<raft::snapshot_reader> parsed);
  /// Null unless a snapshot is being loaded.
  const load_progress* loading() const { return load_ ? &load_->progress : nullptr; }

  // ---- taking. The caller sends each part to the log store, and passes the responses to `on_part_written`.

  /// The entries since the last snapshot, as a multiple of those that make the next one due: they must exceed
  /// its stored size, and half of its uncompressed size. The first rule bounds the disk writes, the second
  /// the CPU time. 0 while snapshots are disabled, or postponed because one has failed.
  double snapshot_backlog() const;

  /// Adds the time that applying entries has taken, which makes a snapshot due too; see `min_replay_time`.
  void add_replay_time(duration time) { replay_time_ += time; }
  /// Starts a snapshot if one is due.
  void maybe_begin_snapshot();

  /// Starts a snapshot. Precondition: no snapshot is in progress, and `applied()` is after
  /// `last_snapshot().index`.
  /// @param keep_bytes  how much of the log to keep for lagging followers; see `raft::compact`
  void begin_snapshot(std::optional<std::uint64_t> keep_bytes = std::nullopt);

  struct snapshot_summary {
    log_index index;
    std::uint64_t stored_bytes = 0;
    std::uint64_t later_bytes = 0;             ///< of the entries that have been applied since
    raft::snapshot_data_ptr::weak_type data{}; ///< Raft keeps it, until it has a newer one
  };
  const snapshot_summary& last_snapshot() const { return last_snapshot_; }

  /// Gives up the snapshot and the checksum whose views the state has dropped. Call after changing the state,
  /// and before writing parts. Returns the message that deletes the unfinished file, if there is one.
  std::optional<write_snapshot> abandon_dropped_views();

  /// Starts a snapshot that also computes the state checksum. Aborts any snapshot in progress.
  void begin_checksum();
  bool is_snapshotting() const { return pending_.has_value(); }
  /// Whether the snapshot in progress still reads the state.
  bool has_parts_left() const { return pending_ && pending_->writer; }
  /// Whether parts remain, and the log store can take another.
  bool can_write_part() const { return has_parts_left() && parts_in_flight_ < max_parts_in_flight; }
  /// Whether the next part should precede further entries. Every value that is overwritten during a snapshot
  /// exists twice, so the snapshot must outrun the writes.
  bool is_part_overdue() const { return can_write_part() && pending_->offset < pending_->due_offset; }
  /// Whether the snapshot or the checksum in progress has overdue parts, also if the log store can take none.
  bool is_behind() const { return overdue_bytes() > 0; }
  /// The size of those parts.
  std::uint64_t overdue_bytes() const {
    const auto overdue = [](const auto& work) {
      return work.due_offset - std::min(work.offset, work.due_offset);
    };
    return std::max(has_parts_left() ? overdue(*pending_) : 0, hashing_ ? overdue(*hashing_) : 0);
  }
  /// Whether there are so many that further entries should wait.
  bool is_far_behind() const {
    constexpr std::uint64_t max_overdue_parts = 256;
    return overdue_bytes() > max_overdue_parts * options_.snapshot_chunk_bytes;
  }
  /// Whether entries must wait for this snapshot, because the previous two were abandoned. One that no write
  /// interrupts always finishes.
  bool was_abandoned_twice() const { return has_parts_left() && abandoned_in_a_row_ >= 2; }
  /// What the snapshot and the checksum in progress have read so far; 0 if neither reads the state.
  std::uint64_t serialized_bytes() const {
    return (has_parts_left() ? pending_->offset : 0) + (hashing_ ? hashing_->offset : 0);
  }
  /// Serializes the next part. Precondition: can_write_part().
  write_snapshot write_part();
  /// Like `write_part`, but serializes only about `bytes`, and returns nothing until a part is complete.
  std::optional<write_snapshot> write_step(std::size_t bytes);
  /// Returns the message for Raft once the snapshot is complete and verified.
  std::optional<snapshot_taken> on_part_written(const snapshot_written& response);
  /// Why the verifier has rejected the latest complete snapshot, if it has. Raft never learns of that one, so
  /// it replaces nothing.
  const std::optional<std::string>& verification_error() const { return verification_error_; }

  // ---- hashing: the checksum of a snapshot that is not stored

  /// Starts to compute a checksum, and abandons any that is in progress.
  void begin_hashing();
  bool is_hashing() const { return hashing_.has_value(); }
  /// See `is_part_overdue`.
  bool is_hashing_overdue() const { return hashing_ && hashing_->offset < hashing_->due_offset; }
  /// Hashes the next part of the state. Precondition: is_hashing().
  void hash_part(std::size_t max_bytes = SIZE_MAX);

  /// The most recent state checksum. Its index is 0 if there is none.
  const state_checksum& last_checksum() const { return last_checksum_; }
  void discard_checksum() { last_checksum_ = {}; }

 private:
  static constexpr std::size_t max_parts_in_flight = 32;

  struct pending_snapshot {
    snapshot_taken result;                   ///< without data
    std::unique_ptr<snapshot_writer> writer; ///< null after the last part
    std::optional<stable_hasher> hasher;     ///< set if a checksum was requested
    std::string part;                        ///< serialized, but not sent yet
    std::uint64_t offset = 0;                ///< the bytes serialized so far
    std::uint64_t due_offset = 0;
    std::uint64_t covered_bytes = 0;                 ///< of the entries since the last snapshot
    std::unique_ptr<raft::snapshot_reader> verifier; ///< may be null
    std::optional<std::string> verification_error;
  };
  struct pending_hash {
    log_index index;
    std::unique_ptr<snapshot_writer> writer;
    stable_hasher hasher{};
    std::uint64_t offset = 0;
    std::uint64_t due_offset = 0;
  };
  struct pending_load {
    load_progress progress;
    std::unique_ptr<raft::snapshot_reader> reader;
    std::optional<stable_hasher> hasher;
  };

  void finish_load();
  void set_last_snapshot(log_index index, const raft::snapshot_data_ptr& data, std::uint64_t later_bytes);

  snapshottable& state_;
  snapshot_options options_;
  std::uint32_t version_;
  log_index applied_;
  term_number applied_term_;
  wall_time applied_time_;
  snapshot_summary last_snapshot_;
  std::optional<std::string> verification_error_;
  std::uint64_t retry_after_bytes_ = 0; ///< compared with `later_bytes`
  duration replay_time_{0};             ///< since the last snapshot began
  unsigned abandoned_in_a_row_ = 0;
  std::uint64_t interval_bytes_ = options_.snapshot_after_bytes;
  std::optional<pending_snapshot> pending_;
  std::size_t parts_in_flight_ = 0;
  std::optional<pending_hash> hashing_;
  std::optional<pending_load> load_;
  state_checksum last_checksum_;
};

} // namespace troupe::actors
