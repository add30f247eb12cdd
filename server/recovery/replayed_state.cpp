#include "server/recovery/replayed_state.hpp"

#include "actors/state/replicated_state.hpp"
#include "server/disk/backup_manifest.hpp"
#include "server/disk/rejoin.hpp"
#include "server/disk/salvage.hpp"

#include <fmt/format.h>

namespace troupe::recovery {

namespace {

[[noreturn]] void refuse_incomplete(const std::string& evidence) {
  throw disk::disk_error(evidence +
                         ". Use another node's directory, or add --force to recover what is readable");
}

[[noreturn]] void refuse_outdated(const cluster::cluster_state& state) {
  throw disk::disk_error(cluster::outdated_data_error(state.version()) +
                         ". To recover an earlier state, use the troupe-admin of 0.7.0");
}

} // namespace

disk::position stored_log::end() const {
  if (!state.entries.empty())
    return {state.entries.back()->index, state.entries.back()->term};
  return state.snapshot ? disk::last_included(*state.snapshot) : disk::position{};
}

/// Salvaging comes last, because it would take a running node's compaction for a gap.
stored_log read_log(disk::file_system& files, if_incomplete policy) {
  disk::read_manifest(files); // rejects an incomplete backup
  const auto owner = disk::salvage_identity(files);
  try {
    if (const auto marker = disk::read_metadata<disk::rejoin_marker>(files))
      throw disk::log_damaged("this node has lost data: " + marker->evidence);
    return {owner, disk::recover_existing(files, owner.self).state};
  } catch (const disk::log_damaged& damage) {
    if (policy == if_incomplete::refuse)
      refuse_incomplete(damage.evidence());
    return {owner, disk::salvage(files), damage.evidence()};
  }
}

bool is_more_recent(const stored_log& a, const stored_log& b) {
  return std::pair(a.end().term, a.end().index) > std::pair(b.end().term, b.end().index);
}

replayed_state::replayed_state(const stored_log& log, if_incomplete policy, applying_hook hook)
    : store_(log.owner.cluster), hook_(std::move(hook)) {
  load(log.state.snapshot);
  for (const auto& entry : log.state.entries)
    apply(*entry);
  if (log.owner.self <= store_.cluster().last_id())
    return;
  if (applied_.index == log_index{})
    throw disk::disk_error("this node has joined its cluster, but has received no data yet. Use another "
                           "directory, such as its subdirectory damaged-ID if it has one");
  if (policy == if_incomplete::refuse)
    refuse_incomplete("this node has received only a part of the data that its cluster had when it joined");
}

replayed_state::replayed_state(disk::log_history& history, const disk::log_history::span& range,
                               const disk::log_identity& owner, log_index before, std::size_t writes,
                               applying_hook hook)
    : store_(owner.cluster), hook_(std::move(hook)) {
  load(history.snapshot_before(range, before));
  history.read(base_ + 1, writes > 0 ? before : before - 1,
               [&](const raft::entry& entry) { apply(entry, entry.index == before ? writes : SIZE_MAX); });
}

void replayed_state::load(const raft::snapshot_ptr& snapshot) {
  if (!snapshot)
    return;
  if (const auto loaded = actors::replicated_state(store_, {}).load_snapshot({snapshot}); !loaded)
    throw disk::disk_error("cannot load snapshot: " + loaded.error());
  if (!cluster::can_replay(store_.cluster().version()))
    refuse_outdated(store_.cluster());
  applied_ = disk::last_included(*snapshot);
  base_ = applied_.index;
}

/// @param max_writes  leaves out the later writes of a batch; no entry may follow then
void replayed_state::apply(const raft::entry& entry, std::size_t max_writes) {
  report(&entry);
  const auto writes = cluster::decode_writes(entry);
  if (!writes.empty() && !store_.cluster().can_replay(writes.front())) {
    report(nullptr);
    refuse_outdated(store_.cluster());
  }
  if (writes.empty())
    apply_write(entry, nullptr, 0);
  for (std::size_t offset = 0; offset < std::min(writes.size(), max_writes); ++offset)
    apply_write(entry, &writes[offset], offset);
  report(nullptr);
  applied_ = {entry.index, entry.term};
}

void replayed_state::apply_write(const raft::entry& entry, const cluster::log_payload* payload,
                                 std::size_t offset) {
  report(&entry, offset);
  try {
    store_.apply(entry, payload, {.needs_reply = false}, offset);
  } catch (const std::exception& error) {
    report(nullptr);
    throw disk::disk_error(fmt::format("cannot apply entry {}{}: {}. See troupe-admin recover --help",
                                       entry.index.value, offset > 0 ? fmt::format(".{}", offset) : "",
                                       error.what()));
  }
}

void replayed_state::report(const raft::entry* entry, std::size_t offset) const {
  if (hook_)
    hook_(entry, offset);
}

store::backup_view replayed_state::take_backup(std::uint32_t max_version) {
  if (cluster::is_outdated(store_.cluster().version()))
    refuse_outdated(store_.cluster());
  if (store_.cluster().version() > max_version)
    throw disk::disk_error("this troupe-admin is older than the cluster version: upgrade it first");
  // A snapshot covers at least one entry, even that of a node that has never run.
  return store_.take_backup(std::max(applied_.index, log_index{1}), std::max(applied_.term, term_number{1}));
}

} // namespace troupe::recovery
