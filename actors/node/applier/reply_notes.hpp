#pragma once
// What a node must not forget about its replies before the log has their record. The file is written without
// a sync, so it survives the end of the process, but perhaps not a power cut.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <vector>

namespace troupe::actors {

/// The hashes that the ledger must have after this entry.
struct reply_checkpoint {
  log_index index;
  term_number term;
  std::uint64_t marked = 0, running = 0;
  bool operator==(const reply_checkpoint&) const = default;
  TROUPE_FIELDS("reply_checkpoint", index, term, marked, running);
};

struct reply_notes {
  static constexpr std::size_t slot_bytes = 512;

  reply_checkpoint confirmed = {};        ///< callers may have been answered from this
  reply_checkpoint reported = {};         ///< the peers may have been told of this
  std::vector<replica_id> listeners = {}; ///< those that ran the same program, and may have answered on that
  /// Up to this write, the hashes come from the leader's snapshot, or contradict an earlier report.
  log_index second_hand = {};
  std::vector<replica_id> witnesses = {}; ///< the listeners of that report
  TROUPE_FIELDS("replies", confirmed, reported, listeners, second_hand, witnesses);
};

} // namespace troupe::actors
