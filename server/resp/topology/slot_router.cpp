#include "server/resp/topology/slot_router.hpp"

#include "server/resp/topology/cluster_layout.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

std::vector<cluster::slot_range> kept_slots(const cluster::shard_state* state) {
  if (state == nullptr)
    return {};
  auto ranges = state->stored_slots();
  std::erase_if(ranges, [&](const auto& range) { return !keeps_slot(*state, range.first); });
  return ranges;
}

} // namespace

bool keeps_slot(const cluster::shard_state& state, cluster::hash_slot slot) {
  const auto access = state.access(slot);
  return access == cluster::slot_access::served ||
         (access == cluster::slot_access::paused && released_move(&state) == nullptr);
}

bool has_lost_slots(const cluster::shard_state* before, const cluster::shard_state* after) {
  const auto kept = kept_slots(after);
  return std::ranges::any_of(kept_slots(before), [&](const cluster::slot_range& range) {
    const auto found = std::ranges::lower_bound(kept, range.last, {}, &cluster::slot_range::last);
    return found == kept.end() || found->first > range.first;
  });
}

const cluster::outgoing_move* released_move(const cluster::shard_state* state) {
  return state && state->outgoing && state->outgoing->phase == cluster::move_phase::released
             ? &*state->outgoing
             : nullptr;
}

std::string redirection(cluster::hash_slot slot, const shard_view* view, const cluster_status& status,
                        std::string_view local_address, bool retries_here) {
  if (!view || !view->state || view->state->access(slot) == cluster::slot_access::unassigned)
    return std::string(unserved_slot_error);
  const auto& shard = retries_here ? view->state->name : view->state->table.find(slot).owner;
  const auto master = find_master(shard, status, *view, local_address);
  return master ? fmt::format("MOVED {} {}:{}", slot, master->host, master->port)
                : std::string(unserved_slot_error);
}

} // namespace troupe::resp
