#pragma once
// Snapshots (section 7). Raft knows their data by handle, and reads only the chunk that it is about to send.

#include "protocol/raft/entry.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace troupe::raft {

/// The serialized state machine, in a file or in memory. Immutable, so that threads can share it.
class snapshot_data {
 public:
  virtual ~snapshot_data() = default;
  /// In bytes, uncompressed.
  virtual std::uint64_t size() const = 0;
  /// The bytes that it occupies on disk.
  virtual std::uint64_t stored_size() const { return 0; }
  /// Returns between 1 and `max_bytes` bytes. Precondition: offset < size() and max_bytes > 0.
  /// @throws std::runtime_error if the storage is unreadable or corrupt
  virtual std::string read_some(std::uint64_t offset, std::size_t max_bytes) const = 0;

  /// Returns `bytes` bytes, or fewer at the end. Throws like read_some().
  std::string read(std::uint64_t offset = 0, std::size_t bytes = SIZE_MAX) const;
};
using snapshot_data_ptr = std::shared_ptr<const snapshot_data>;

/// The state machine as of `last_index`. Replaces the log up to that index.
struct snapshot {
  log_index last_index;
  term_number last_term;
  raft::configuration configuration;
  snapshot_data_ptr data; ///< never null
  wall_time time = {};    ///< the log time of the last entry
  /// The metadata, without `data`.
  TROUPE_FIELDS("snapshot", last_index, last_term, configuration, time);
};
using snapshot_ptr = std::shared_ptr<const snapshot>;

/// A part of a snapshot's data on its way to storage. Parts are consecutive, and one at offset 0 replaces any
/// unfinished snapshot from the same source.
struct snapshot_part {
  log_index last_index; ///< identifies the snapshot
  std::uint64_t offset = 0;
  std::string data;
  bool is_last = false;
  TROUPE_FIELDS("snapshot_part", last_index, offset, is_last);
};

/// Snapshot data that storage holds in full, but that the log does not refer to yet. A restart discards it.
struct staged_snapshot {
  log_index last_index;
  snapshot_data_ptr data = nullptr; ///< null: the last part has not been stored
};

/// Snapshot data in memory. Keeps the parts separate, because growing one large string would cause pauses.
class memory_snapshot final : public snapshot_data {
 public:
  void append(std::string part);
  std::uint64_t size() const override { return size_; }
  std::string read_some(std::uint64_t offset, std::size_t max_bytes) const override;

 private:
  std::map<std::uint64_t, std::string> parts_; ///< by offset; none is empty
  std::uint64_t size_ = 0;
};

snapshot_data_ptr make_snapshot_data(std::string bytes);

/// Assembles snapshots in memory.
class memory_stager {
 public:
  staged_snapshot write(snapshot_part part);

 private:
  memory_snapshot current_;
};

} // namespace troupe::raft
