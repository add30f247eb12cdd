#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace troupe::testkit {

namespace {

bool same(const raft::snapshot_ptr& a, const raft::snapshot_ptr& b) {
  if (!a || !b)
    return a == b;
  return a->last_index == b->last_index && a->last_term == b->last_term &&
         a->configuration == b->configuration && a->time == b->time && a->data->read() == b->data->read();
}

bool same(const raft::stored_state& a, const raft::stored_state& b) {
  return a.hard_state == b.hard_state && same(a.snapshot, b.snapshot) &&
         std::equal(a.entries.begin(), a.entries.end(), b.entries.begin(), b.entries.end(),
                    [](const auto& x, const auto& y) { return *x == *y; });
}

/// Splits a write at every point where a crash can tear it.
std::vector<raft::storage_write> split_write(const raft::storage_write& write) {
  std::vector<raft::storage_write> parts;
  if (write.hard_state)
    parts.push_back({write.hard_state, nullptr, std::nullopt, {}});
  if (write.snapshot)
    parts.push_back({std::nullopt, write.snapshot, std::nullopt, {}});
  if (write.truncate_after)
    parts.push_back({std::nullopt, nullptr, write.truncate_after, {}});
  for (const auto& entry : write.entries)
    parts.push_back({std::nullopt, nullptr, std::nullopt, {entry}});
  return parts;
}

/// Applies the recovered hard state and snapshot, if they are among the `later` parts.
raft::stored_state with_overtaking_parts(actors::memory_storage state,
                                         std::span<const raft::storage_write> later,
                                         const raft::stored_state& recovered) {
  for (const auto& part : later)
    if (part.hard_state == recovered.hard_state || (part.snapshot && same(part.snapshot, recovered.snapshot)))
      state.apply(part);
  return state.load();
}

std::string describe(const raft::stored_state& state) {
  const auto base = state.snapshot ? state.snapshot->last_index.value : 0;
  return fmt::format("term {}, vote for {}, a snapshot at index {} and {} entries after it",
                     state.hard_state.term.value, to_string(state.hard_state.voted_for), base,
                     state.entries.size());
}

} // namespace

raft::snapshot_ptr read_into_memory(const raft::snapshot_ptr& snapshot) {
  if (!snapshot)
    return nullptr;
  auto copy = std::make_shared<raft::snapshot>(*snapshot);
  copy->data = raft::make_snapshot_data(snapshot->data->read());
  return copy;
}

raft::stored_state read_into_memory(const raft::stored_state& state) {
  raft::stored_state copy{state.hard_state, read_into_memory(state.snapshot), {}, state.commit};
  const auto evicted =
      state.has_evicted_entries() ? state.entries.front()->index - state.snapshot_index() - 1 : 0;
  while (copy.entries.size() < evicted)
    std::ranges::move(state.source->read_entries(state.snapshot_index() + copy.entries.size() + 1),
                      std::back_inserter(copy.entries));
  copy.entries.resize(evicted);
  copy.entries.insert(copy.entries.end(), state.entries.begin(), state.entries.end());
  return copy;
}

std::string check_recovered_state(actors::memory_storage durable,
                                  const std::vector<raft::storage_write>& unsynced,
                                  const raft::stored_state& recovered, bool was_full) {
  const auto synced = durable.load();
  const auto end = recovered.entries.empty()
                       ? (recovered.snapshot ? recovered.snapshot->last_index : log_index{})
                       : recovered.entries.back()->index;
  auto max_commit = synced.commit;
  for (const auto& write : unsynced)
    max_commit = std::max(max_commit, write.commit);
  if (recovered.commit < synced.commit || recovered.commit > std::min(max_commit, end))
    return fmt::format("expected a commit index from {} to {}, recovered {} with last index {}",
                       synced.commit.value, max_commit.value, recovered.commit.value, end.value);
  std::vector<raft::storage_write> parts;
  for (const auto& write : unsynced)
    std::ranges::move(split_write(write), std::back_inserter(parts));
  for (std::span later(parts);; later = later.subspan(1)) {
    if (same(was_full ? with_overtaking_parts(durable, later, recovered) : durable.load(), recovered))
      return {};
    if (later.empty())
      break;
    durable.apply(later.front());
  }
  return fmt::format("expected {}, plus up to {} unsynced writes; recovered {}", describe(synced),
                     unsynced.size(), describe(recovered));
}

} // namespace troupe::testkit
