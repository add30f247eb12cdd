#include "server/resp/monitoring/shard_summary.hpp"

namespace troupe::resp {

namespace {

const cluster::shard_status& empty_shard_status() {
  static const cluster::shard_status status{};
  return status;
}

} // namespace

std::vector<shard_summary> summarize_shards(const shard_view* view) {
  std::vector<shard_summary> all;
  if (view == nullptr)
    return all;
  const auto& own = own_shard_state(view);
  for (const auto& shard : view->shards) {
    const auto& status = shard.status ? *shard.status : empty_shard_status();
    all.push_back({shard, status, all.empty() ? own : status.state,
                   shard.name.empty() ? std::vector<cluster::slot_range>() : own.table.slots_of(shard.name)});
  }
  return all;
}

const cluster::shard_state& own_shard_state(const shard_view* view) {
  return view && view->state ? *view->state : empty_shard_status().state;
}

std::size_t count_slots(std::span<const cluster::slot_range> ranges) {
  std::size_t count = 0;
  for (const auto& range : ranges)
    count += range.size();
  return count;
}

} // namespace troupe::resp
