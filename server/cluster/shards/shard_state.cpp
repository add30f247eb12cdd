#include "server/cluster/shards/shard_state.hpp"

#include "server/cluster/shards/shard_validation.hpp"

#include <algorithm>

namespace troupe::cluster {

slot_access shard_state::access(hash_slot slot) const {
  const auto& owner = table.find(slot).owner;
  if (!is_serving || owner.empty())
    return slot_access::unassigned;
  if (owner != name)
    return slot_access::foreign;
  if (has_left)
    return slot_access::unassigned;
  const bool is_paused = outgoing && outgoing->slot == slot && outgoing->phase != move_phase::copying;
  return is_paused ? slot_access::paused : slot_access::served;
}

std::vector<slot_range> shard_state::stored_slots() const {
  return name.empty() ? std::vector<slot_range>() : isolated().table.slots_of(name);
}

const shard_entry* shard_state::find(std::string_view shard) const {
  const auto* const entry = find_entry(directory, shard);
  return entry != nullptr && !entry->has_left ? entry : nullptr;
}

shard_state shard_state::isolated() const {
  shard_state alone{.name = name};
  for (const auto& assignment : table.assignments())
    if (assignment.owner == name)
      alone.table.assign(assignment);
  if (outgoing && outgoing->phase == move_phase::released)
    alone.table.assign({{outgoing->slot, outgoing->slot}, {}, 0});
  alone.is_serving = alone.table.slots_of({}).empty();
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
         is_valid_directory(directory, name) && is_valid_text(last_cancelled.reason);
}

} // namespace troupe::cluster
