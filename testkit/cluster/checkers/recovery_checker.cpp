#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

namespace {

bool same(const raft::snapshot_ptr& a, const raft::snapshot_ptr& b) {
  if (!a || !b)
    return a == b;
  return a->last_index == b->last_index && a->last_term == b->last_term &&
         a->configuration == b->configuration && a->data == b->data;
}

/// Local snapshots are written in the background, so recovery may find the previous snapshot and the entries
/// after it instead. Applies `snapshot` to such a state to make it comparable.
raft::stored_state with_local_snapshot(const raft::stored_state& recovered,
                                       const raft::snapshot_ptr& snapshot) {
  if (!snapshot || (recovered.snapshot && recovered.snapshot->last_index >= snapshot->last_index))
    return recovered;
  actors::memory_storage as_written;
  as_written.apply(
      {recovered.hard_state, recovered.snapshot, std::nullopt, recovered.entries, recovered.commit});
  if (!as_written.contains(snapshot->last_index, snapshot->last_term))
    return recovered;
  as_written.apply({std::nullopt, snapshot, std::nullopt, {}});
  return as_written.load();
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

std::string describe(const raft::stored_state& state) {
  const auto base = state.snapshot ? state.snapshot->last_index.value : 0;
  return fmt::format("term {}, vote for {}, a snapshot at index {} and {} entries after it",
                     state.hard_state.term.value, to_string(state.hard_state.voted_for), base,
                     state.entries.size());
}

} // namespace

std::string check_recovered_state(actors::memory_storage durable,
                                  const std::vector<raft::storage_write>& unsynced,
                                  const raft::stored_state& recovered) {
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
  const auto matches_recovered = [&](const raft::stored_state& state) {
    return same(state, with_local_snapshot(recovered, state.snapshot));
  };
  if (matches_recovered(synced))
    return {};
  for (const auto& write : unsynced)
    for (const auto& part : split_write(write)) {
      durable.apply(part);
      if (matches_recovered(durable.load()))
        return {};
    }
  return fmt::format("expected {}, plus up to {} unsynced writes; recovered {}", describe(synced),
                     unsynced.size(), describe(recovered));
}

} // namespace troupe::testkit
