#pragma once
// What members tell each other about their directories, so that they notice one that comes back with less
// than it had. actors/rollback_witness.hpp has the rule.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <vector>

namespace troupe::cluster {

struct stored_position {
  term_number term;
  log_index index;

  bool reaches(const stored_position& other) const { return term >= other.term && index >= other.index; }
  bool operator==(const stored_position&) const = default;
  TROUPE_FIELDS("stored_position", term, index);
};

/// It precedes all messages of Raft on a connection, and is sent again after a change.
struct position_report {
  std::uint64_t incarnation = 0;  ///< tells the sender's process from its others
  std::uint64_t program = 0;      ///< identifies the code of a node's state machine; 0 for a server
  stored_position recovered = {}; ///< its term and the end of its log, as that process found them
  /// Its synced term, and the lower of its commit index and its synced index. Unlike the end of a log,
  /// neither can fall.
  stored_position synced = {};
  std::vector<std::uint64_t> refused = {}; ///< the incarnations that it has found to run on older copies
  TROUPE_CODED_FIELDS("position_report", 32, incarnation, program, recovered, synced, refused);
};

/// A peer's report, as a connection passes it on.
struct position_received {
  replica_id from;
  position_report report;
};

} // namespace troupe::cluster
