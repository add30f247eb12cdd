#pragma once
// Log entries and their payloads.

#include "troupe/protocol/fields.hpp"
#include "troupe/protocol/raft/entry_data.hpp"
#include "troupe/protocol/types.hpp"

#include <algorithm>
#include <memory>
#include <variant>
#include <vector>

namespace troupe::raft {

/// An entry without data. A new leader appends one to commit the entries of earlier terms (sections
/// 5.4.2 and 8); later ones advance log time.
struct no_op {
  bool operator==(const no_op&) const = default;
  TROUPE_CODED_FIELDS("no_op", 1);
};

/// The cluster membership. A replica uses the latest configuration in its log, committed or not (thesis 4.1).
/// Learners receive the log, but do not count towards a quorum. The lists are sorted and disjoint.
struct configuration {
  std::vector<replica_id> voters;
  std::vector<replica_id> learners;
  bool operator==(const configuration&) const = default;

  bool is_voter(replica_id id) const { return std::binary_search(voters.begin(), voters.end(), id); }
  bool is_learner(replica_id id) const { return std::binary_search(learners.begin(), learners.end(), id); }
  TROUPE_CODED_FIELDS("configuration", 3, voters, learners);
};

using payload = std::variant<no_op, entry_data, configuration>;

/// A log entry. Immutable once created, so that threads can share it.
struct entry {
  term_number term;
  log_index index;
  raft::payload payload;
  wall_time time = {}; ///< log time at which the leader appended it; 0 if timestamps are unused

  bool operator==(const entry&) const = default;
  TROUPE_FIELDS("entry", term, index, time, payload);
};

/// Returns an upper bound on an entry's size in a message, in bytes. Depends on the transport's encoding.
using entry_size_fn = std::size_t (*)(const payload&);
/// The entry_size_fn of the binary encoding.
std::size_t encoded_bytes(const payload& contents);

/// The memory that an entry takes beyond its encoded size: the struct and its allocations.
inline constexpr std::size_t entry_overhead_bytes = 256;
inline std::size_t memory_bytes(const entry& cached) {
  return entry_overhead_bytes + encoded_bytes(cached.payload);
}

using entry_ptr = std::shared_ptr<const entry>;

/// Reads entries back from storage.
class entry_source {
 public:
  virtual ~entry_source() = default;
  /// Returns some consecutive entries, starting at `first`. Precondition: that entry is committed, durable
  /// and not compacted. Returns none if they cannot be read at the moment, and the caller should ask later.
  /// @throws std::runtime_error if the storage is unreadable or corrupt
  virtual std::vector<entry_ptr> read_entries(log_index first) const = 0;
};

} // namespace troupe::raft
