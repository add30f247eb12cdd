#pragma once
// Tracks how far a state has applied the log, and takes its incremental snapshots. Used by both routers.

#include "actors/messages.hpp"
#include "protocol/cluster/state_checksum.hpp"
#include "protocol/stable_hasher.hpp"
#include "protocol/state_machine.hpp"

#include <memory>
#include <optional>
#include <string>

namespace troupe::actors {

struct snapshot_options {
  /// Take a snapshot and compact the log after applying this many bytes of entries, or a quarter of the last
  /// snapshot's size if that is more. 0 disables snapshots.
  std::size_t snapshot_after_bytes = 8 << 20;
  /// Bytes to serialize per step. The default takes about 0.25 ms.
  std::size_t snapshot_chunk_bytes = 128 << 10;
};

class replicated_state {
 public:
  /// @param state  must outlive this object
  /// @param version  the command version that labels checksums
  replicated_state(snapshottable& state, snapshot_options options, std::uint32_t version = 1)
      : state_(state), options_(options), version_(version) {}

  /// Index and term of the last applied entry.
  log_index applied() const { return applied_; }
  term_number applied_term() const { return applied_term_; }

  /// Called after each entry has been applied to the state.
  void record_applied(const raft::entry& entry);

  /// Replaces the state with a snapshot. Returns an error message if the snapshot cannot be parsed.
  std::optional<std::string> load_snapshot(const install_snapshot& message);

  /// Starts a snapshot if one is due, and returns whether it did. The caller then calls
  /// `write_snapshot_chunk` until that returns the result.
  bool maybe_begin_snapshot();
  /// Starts a snapshot that also computes the state checksum. Aborts any snapshot in progress.
  void begin_checksum();
  /// Serializes one chunk. Returns nullopt if more chunks remain, or if `load_snapshot` aborted the snapshot.
  std::optional<snapshot_taken> write_snapshot_chunk();
  bool is_snapshotting() const { return pending_.has_value(); }
  /// The most recent state checksum. Its index is 0 if there is none.
  const cluster::state_checksum& last_checksum() const { return last_checksum_; }
  void discard_checksum() { last_checksum_ = {}; }

 private:
  void begin_snapshot();

  struct pending_snapshot {
    log_index last_index;       ///< the last entry that the snapshot covers
    std::uint64_t keep_entries; ///< log entries to retain: about a quarter of `snapshot_after_bytes`
    std::string data;           ///< serialized so far
    std::unique_ptr<snapshot_writer> writer;
    std::optional<stable_hasher> hasher; ///< set if a checksum was requested
  };

  snapshottable& state_;
  snapshot_options options_;
  std::uint32_t version_;
  log_index applied_;
  term_number applied_term_;
  log_index snapshot_index_;
  std::size_t applied_bytes_ = 0;  ///< since the last snapshot
  std::size_t snapshot_bytes_ = 0; ///< size of the last snapshot
  std::optional<pending_snapshot> pending_;
  cluster::state_checksum last_checksum_;
};

} // namespace troupe::actors
