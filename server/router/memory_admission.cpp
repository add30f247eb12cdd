#include "server/router/memory_admission.hpp"

#include "server/store/scripts/script_effects.hpp"
#include "server/store/write_class.hpp"

#include <algorithm>

namespace troupe::router {

namespace {

/// Replaces the writes that can add data with the error. That includes any write that needs a trial.
void refuse_growth(replication::candidate& entry, std::string_view error) {
  auto writes = cluster::decode_writes(entry.data);
  for (auto& write : writes)
    if (write.needs_trial || store::max_growth(write.operation) > 0)
      write = {write.id, 0, store::script_error(error)};
  entry = {cluster::encode_writes(writes)};
}

} // namespace

void memory_admission::measure() {
  auto& budget = *context_.setup.options.gauges.budget;
  data_bytes_ = context_.state.keyspace().used_bytes();
  is_exhausted_ = budget.level() == store::memory_level::exhausted || data_bytes_ > budget.data_capacity();
  spare_bytes_ = budget.spare_bytes();
}

bool memory_admission::screen(replication::candidate& entry, replication::footprint unapplied) const {
  if (entry.needs_trial)
    return true;
  const auto error = error_at(data_bytes_);
  // The usual case: there is ample room, so the entry need not be decoded. The bound on its growth is crude,
  // and may therefore claim only half of the room.
  entry.size.memory = store::max_growth_of_entry(entry.data.size());
  if (!error && unapplied.memory + entry.size.memory <= room() / 2)
    return true;

  entry.size.memory = 0;
  for (const auto& write : cluster::decode_writes(entry.data))
    entry.size.memory += store::max_growth(write.operation);
  if (error && entry.size.memory > 0)
    refuse_growth(entry, *error);
  return entry.size.memory == 0 || unapplied.memory == 0 || unapplied.memory + entry.size.memory <= room();
}

bool memory_admission::accept_growth(replication::candidate& entry, const raft::entry_data& tried) const {
  // A script that only deletes is accepted, although it grows the script cache.
  const auto adds_data = [](const cluster::log_payload& write) {
    return store::classify_write(write.operation).tolerated == cluster::disk_level::ok;
  };
  const auto error = error_at(context_.state.keyspace().used_bytes());
  if (!error || std::ranges::none_of(cluster::decode_writes(tried), adds_data))
    return true;
  refuse_growth(entry, *error);
  return false;
}

std::optional<std::string> memory_admission::error_at(std::uint64_t data_bytes) const {
  const auto smallest = members_.smallest_capacity();
  return data_bytes > smallest.bytes ? members_.memory_error_of(smallest.member)
                                     : members_.exhausted_memory_error();
}

std::uint64_t memory_admission::room() const {
  const auto capacity = members_.smallest_capacity().bytes;
  return std::min(spare_bytes_, capacity - std::min(capacity, data_bytes_));
}

} // namespace troupe::router
