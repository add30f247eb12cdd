#pragma once
// Finds the entries that the in-memory log has evicted.

#include "actors/disk/file_system.hpp"
#include "protocol/raft/entry.hpp"

#include <deque>
#include <mutex>
#include <span>

namespace troupe::disk {

/// Where the record of an entry is.
struct entry_location {
  log_index index;
  std::size_t offset = 0;
  std::size_t bytes = 0;
};

/// A sparse map from log indexes to file ranges: about 40 bytes for every 64 KiB of log. Thread-safe.
class segment_index final : public raft::entry_source {
 public:
  /// @param files  must outlive this object
  explicit segment_index(file_system& files) : files_(files) {}

  /// Records entries in the order in which they were written. Each replaces those with the same or a higher
  /// index.
  /// @param base_offset  is added to the offsets of `entries`
  void add(std::uint64_t segment, std::size_t base_offset, std::span<const entry_location> entries);
  /// Forgets the entries of the oldest segment.
  void remove(std::uint64_t segment);

  /// @throws log_damaged if a record is corrupt, disk_error if it cannot be read
  std::vector<raft::entry_ptr> read_entries(log_index first) const override;

 private:
  /// A range of a segment whose entry records are `first` to `last`, possibly followed by replaced ones.
  struct extent {
    log_index first, last;
    std::uint64_t segment = 0;
    std::size_t begin = 0, end = 0;
  };

  extent find(log_index index) const;

  file_system& files_;
  mutable std::mutex mutex_;
  std::deque<extent> extents_;
};

} // namespace troupe::disk
