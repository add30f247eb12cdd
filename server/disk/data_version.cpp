#include "server/disk/data_version.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/recover.hpp"
#include "actors/disk/snapshot_file.hpp"
#include "server/cluster/cluster_state.hpp"

#include <set>

namespace troupe::disk {

namespace {

/// Returns false if the snapshot's first block does not hold the cluster's metadata.
bool load_metadata(file_system& files, const std::string& snapshot, cluster::cluster_state& state) {
  cluster::cluster_state::parser parser;
  if (parser.read(snapshot_file::read_beginning(files, snapshot), false) || !parser.is_complete())
    return false;
  state.load_snapshot(parser);
  return true;
}

/// Applies the log to the metadata alone, until the version is a supported one. Returns false at a write that
/// cannot be replayed.
bool replay_metadata(const raft::stored_state& log, cluster::cluster_state& state) {
  for (auto next = log.snapshot_index() + 1; !log.entries.empty() && next <= log.entries.back()->index;)
    for (const auto& entry :
         next < log.entries.front()->index ? log.source->read_entries(next) : log.entries) {
      if (state.version() >= cluster::oldest_cluster_version)
        return true;
      if (entry->index < next)
        continue;
      ++next;
      for (const auto& write : cluster::decode_writes(*entry)) {
        if (!state.can_replay(write))
          return false;
        if (state.accept(write.id))
          state.apply(write);
      }
    }
  return true;
}

std::optional<std::uint32_t> examine_log(file_system& files, const log_identity& owner) {
  const auto recovered = recover(files, owner.self, 0);
  const auto& log = recovered.state;
  cluster::cluster_state state(owner.cluster);
  if (log.snapshot && !load_metadata(files, snapshot_name(recovered.base), state))
    return std::nullopt;
  if (!cluster::can_replay(state.version()) || !replay_metadata(log, state))
    return state.version();
  // A node that has joined may have received only the beginning of the log so far.
  const bool is_complete = owner.self <= state.last_id();
  return is_complete && cluster::is_outdated(state.version()) ? std::optional(state.version()) : std::nullopt;
}

/// The versions of the snapshots whose beginning is readable. A crash can leave several.
std::set<std::uint32_t> snapshot_versions(file_system& files, const log_identity& owner) {
  std::set<std::uint32_t> versions;
  for (const auto& name : files.list())
    if (cluster::cluster_state state(owner.cluster);
        snapshot_position(name) && load_metadata(files, name, state))
      versions.insert(state.version());
  return versions;
}

} // namespace

std::optional<std::uint32_t> find_outdated_version(file_system& files) {
  if (!file_exists(files, identity_name))
    return std::nullopt;
  try {
    const auto owner = read_identity(files);
    // The snapshots decide most cases, without a second reading of the log, and even if that is damaged.
    if (const auto versions = snapshot_versions(files, owner); !versions.empty()) {
      if (*versions.begin() >= cluster::oldest_cluster_version)
        return std::nullopt;
      if (!cluster::can_replay(*versions.rbegin()))
        return *versions.rbegin();
    }
    return examine_log(files, owner);
  } catch (const log_damaged&) {
    return std::nullopt;
  }
}

} // namespace troupe::disk
