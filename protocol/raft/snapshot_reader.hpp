#pragma once
// The interface for parsing a snapshot incrementally.

#include "protocol/types.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace troupe::raft {

/// Implemented by each state machine, since snapshots are opaque to Raft. Parsing chunks as they arrive
/// avoids a long pause at the end.
class snapshot_reader {
 public:
  virtual ~snapshot_reader() = default;
  /// Resumes parsing. Returns a one-line error, or nullopt if the data is valid so far.
  /// @param data  all input so far, from the start; the buffer may have moved since the last call
  /// @param is_complete  whether this is the whole snapshot
  virtual std::optional<std::string> read(std::string_view data, bool is_complete) = 0;
  /// The log time of the snapshot's last entry; 0 if unknown or not parsed yet.
  virtual wall_time time() const { return {}; }
};

} // namespace troupe::raft
