#pragma once
// Says who has led a cluster when, and when nobody has. `stats` and the viewer both print this.

#include "testkit/check/trace/outages.hpp"

#include <optional>

namespace troupe::trace {

/// The time in which one replica has led one term. For a foreign replica, that is only its claim.
struct leader_period {
  std::string leader; ///< its id
  std::uint64_t term = 0;
  const trace_record* first = nullptr;
  const trace_record* last = nullptr; ///< null if it leads to the end
  bool is_from_before_trace = false;
  bool is_inferred = false; ///< from its appends, because no file has its role
  // These three are empty if the trace does not say.
  std::string elected_because = {}; ///< `election::reason`
  std::string campaigned_because = {};
  std::string ended_because = {};
};

/// Who leads from one record on, until the next change.
struct leader_change {
  const trace_record* at = nullptr;
  /// Of the periods that last, the one with the highest term. There is none while its leader is paused.
  std::optional<std::size_t> period = {};
  bool has_rival = false; ///< another running replica takes itself for the leader too
  /// Why nobody leads. It is empty if somebody does, or may: the leader's trace has ended.
  std::string outage = {};
};

/// It refers to the timeline, which must outlive it. Both lists are in the order of the records.
struct leader_history {
  std::vector<leader_period> periods;
  std::vector<leader_change> changes;
  std::size_t elections = 0; ///< the terms that had a candidate
};

/// Its sentences call the members by their names.
leader_history find_leaders(const timeline& run, const outages& known);

} // namespace troupe::trace
