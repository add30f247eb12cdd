#pragma once
// The interface for parsing a snapshot incrementally.

#include "troupe/protocol/types.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace troupe::raft {

/// Parses a snapshot chunk by chunk. Implemented by each state machine, since snapshots are opaque to Raft.
class snapshot_reader {
 public:
  virtual ~snapshot_reader() = default;
  /// Parses the next chunk, which may end anywhere. Returns a one-line error, or nullopt if the data is valid
  /// so far.
  virtual std::optional<std::string> read(std::string_view chunk, bool is_last) = 0;
  /// The log time of the snapshot's last entry; 0 if unknown or not parsed yet.
  virtual wall_time time() const { return {}; }
};

} // namespace troupe::raft
