#pragma once
// What a node does with a committed entry while its memory budget is exhausted. See
// server/docs/design/exhaustion.md#the-last-resort.

namespace troupe::router {

/// What `memory_guard` knows before an entry.
struct shortage_facts {
  bool is_depleted = false;      ///< see `store::memory_budget`
  bool is_catching_up = false;   ///< so it has served no client, and the rest of its replay is committed
  bool is_behind = false;        ///< the entry is old, so the leader has admitted others since
  bool is_fragmented = false;    ///< the gaps in its heap explain the shortage
  bool may_reload = false;       ///< it can write a snapshot, and no reload has been in vain
  bool adds_data = false;        ///< by the classes of the entry's commands
  bool is_overdrawn = false;     ///< with this entry, the data would have grown too much since the depletion
  bool exceeds_capacity = false; ///< the data alone is too large
  bool is_admitted_by_self = false; ///< this node leads, and the entry is of its term
};

enum class memory_decision : unsigned char { apply, reload, halt };

/// Any entry can allocate: a packed collection that shrinks is copied to a smaller size class. So any entry
/// can cause a reload. But only one that adds data can cause a halt, because deletions are the way out of a
/// shortage.
constexpr memory_decision decide(const shortage_facts& facts) {
  // A node that is current reports its shortage, and the leader then refuses writes that add data. So it can
  // afford the few that are on their way, and keeps serving. For one that is behind, the report comes too
  // late, and would only stop the others.
  const bool is_urgent = facts.is_depleted || ((facts.is_catching_up || facts.is_behind) && facts.adds_data);
  if (is_urgent && facts.is_fragmented && facts.may_reload)
    return memory_decision::reload;
  // If clients hold the memory, only applying their writes frees it.
  const bool is_data_to_blame = facts.is_catching_up || facts.exceeds_capacity || facts.is_fragmented;
  const bool must_halt = facts.is_depleted && facts.adds_data && facts.is_overdrawn && is_data_to_blame;
  return must_halt && !facts.is_admitted_by_self ? memory_decision::halt : memory_decision::apply;
}

/// Why entries wait for memory; see `memory_guard`.
enum class memory_pause : unsigned char {
  none,
  preparing, ///< for a reload: other work on the old state ends first
  saving,    ///< the snapshot for a reload is being written
  loading,
  halted, ///< the data does not fit, and no reload helps
};

} // namespace troupe::router
