#include "server/cluster/shards/shard_state.hpp"

#include "server/cluster/shards/shard_validation.hpp"

#include <algorithm>

namespace troupe::cluster {

bool recovery_record::is_valid() const {
  const auto is_valid_release = [](const unconfirmed_release& release) {
    return release.slot < slot_count && is_valid_name(release.source);
  };
  return is_valid_text(predecessor) && std::ranges::all_of(releases, is_valid_release) && rivals.is_valid() &&
         std::ranges::all_of(rivals.assignments(), is_valid_text, &slot_assignment::owner);
}

slot_access shard_state::access(hash_slot slot) const {
  const auto& owner = table.find(slot).owner;
  if (!is_serving || owner.empty())
    return slot_access::unassigned;
  if (owner != name)
    return slot_access::foreign;
  if (has_left || !recovery.rivals.find(slot).owner.empty())
    return slot_access::unassigned;
  const bool is_paused = outgoing && outgoing->slot == slot && outgoing->phase != move_phase::copying;
  return is_paused ? slot_access::paused : slot_access::served;
}

std::vector<slot_range> shard_state::stored_slots() const {
  if (name.empty())
    return {};
  auto stored = table;
  if (outgoing && outgoing->phase == move_phase::released)
    stored.assign({{outgoing->slot, outgoing->slot}, {}, 0});
  return stored.slots_of(name);
}

const shard_entry* shard_state::find(std::string_view shard) const {
  const auto* const entry = find_entry(directory, shard);
  return entry != nullptr && !entry->has_left ? entry : nullptr;
}

const incoming_move* shard_state::kept_copy() const {
  const bool is_kept =
      incoming && incoming->is_complete && table.find(incoming->slot).owner != incoming->source;
  return is_kept ? &*incoming : nullptr;
}

shard_state shard_state::isolated() const {
  shard_state alone{.name = name};
  for (const auto& assignment : table.assignments())
    if (assignment.owner == name)
      alone.table.assign(assignment);
  if (incoming && incoming->is_complete)
    alone.incoming = incoming;
  if (outgoing && outgoing->phase == move_phase::released)
    alone.outgoing = outgoing;
  // A frozen slot has all that its copy has, so the backup cancels that move.
  alone.last_cancelled.id =
      outgoing && outgoing->phase == move_phase::frozen ? outgoing->id : last_cancelled.id;
  alone.recovery.releases = recovery.releases;
  alone.is_serving = !alone.outgoing && alone.table.slots_of({}).empty();
  return alone;
}

bool shard_state::is_valid() const {
  if (outgoing && (outgoing->slot >= slot_count || outgoing->phase > move_phase::released ||
                   !is_valid_name(outgoing->target)))
    return false;
  if (incoming && (incoming->slot >= slot_count || !is_valid_name(incoming->source)))
    return false;
  return is_valid_name(name) && table.is_valid() &&
         std::ranges::all_of(table.assignments(), is_valid_text, &slot_assignment::owner) &&
         is_valid_directory(directory, name) && is_valid_text(last_cancelled.reason) && recovery.is_valid();
}

} // namespace troupe::cluster
