#pragma once
// What INFO, the metrics, the dashboard and the list of problems report about shards.

#include "server/resp/topology/shard_view.hpp"

namespace troupe::resp {

/// Refers to the view that it was made from.
struct shard_summary {
  const shard_view::shard& shard;
  const cluster::shard_status& status;    ///< empty if it has not reported yet
  const cluster::shard_state& state;      ///< this node's own, or else that in `status`
  std::vector<cluster::slot_range> slots; ///< by this node's table
};

/// This node's own shard comes first. Empty if the view is null.
std::vector<shard_summary> summarize_shards(const shard_view* view);

/// This node's state, which is empty before `enable_slots`.
const cluster::shard_state& own_shard_state(const shard_view* view);

inline bool serves_clients(const cluster::shard_state& state) { return state.is_serving && !state.has_left; }

std::size_t count_slots(std::span<const cluster::slot_range> ranges);

constexpr std::string_view incoming_phase_name(bool is_complete) {
  return is_complete ? "complete" : "copying";
}

} // namespace troupe::resp
