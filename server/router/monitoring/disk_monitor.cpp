#include "server/router/monitoring/disk_monitor.hpp"

#include "server/store/scripts/script_effects.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace troupe::router {

using cluster::disk_level;

bool disk_monitor::on_local_space(const actors::disk_space& space) {
  const auto level_before = level_of(context_.self());
  segment_bytes_ = space.segment_bytes;
  measurements_[context_.self()] = {space.available, applied_bytes_};
  const auto level = level_of(context_.self());
  if (level != level_before && level != disk_level::ok)
    context_.host.log(
        actors::log_level::warning,
        fmt::format("disk space is {}: {} bytes are available, and the next snapshot and the log need {}",
                    to_string(level), space.available, reserve()));
  const auto [low, high] = std::minmax(space.available, published_available_);
  const bool is_news =
      level != level_before || (low < reserve() + 16 * segment_bytes_ && high - low >= segment_bytes_ / 2);
  if (is_news)
    published_available_ = space.available;
  return is_news;
}

void disk_monitor::on_peer_space(replica_id peer, std::uint64_t available) {
  std::erase_if(measurements_, [this](const auto& known) {
    return known.first != context_.self() && context_.state.cluster().was_removed(known.first);
  });
  measurements_[peer] = {available, applied_bytes_};
}

void disk_monitor::on_applied(std::size_t bytes) {
  applied_bytes_ += bytes;
  if (local_available() == UINT64_MAX || applied_bytes_ - requested_at_bytes_ <= segment_bytes_ / 4)
    return;
  requested_at_bytes_ = applied_bytes_;
  context_.out.needs_disk_space = true;
}

void disk_monitor::check() {
  if (const auto to = successor(); to != no_replica && context_.is_leader())
    context_.out.transfer = {to};
  context_.out.needs_disk_space = true;
}

std::uint64_t disk_monitor::local_available() const {
  const auto found = measurements_.find(context_.self());
  return found == measurements_.end() ? UINT64_MAX : found->second.available;
}

disk_level disk_monitor::level_at(std::uint64_t available) const {
  if (available < segment_bytes_ / 16)
    return disk_level::exhausted;
  if (available < segment_bytes_)
    return disk_level::full;
  return available < reserve() ? disk_level::low : disk_level::ok;
}

disk_level disk_monitor::level_of(replica_id node) const {
  const auto found = measurements_.find(node);
  return found == measurements_.end() ? disk_level::ok : level_at(found->second.available);
}

disk_level disk_monitor::majority_level(std::optional<std::uint64_t> unapplied_bytes) const {
  const auto level_after_writes = [&](const measurement& known) {
    const auto written = unapplied_bytes ? applied_bytes_ - known.applied_bytes + *unapplied_bytes : 0;
    return level_at(known.available - std::min(known.available, written));
  };
  if (std::ranges::all_of(measurements_, [&](const auto& known) {
        return level_after_writes(known.second) == disk_level::ok;
      }))
    return disk_level::ok;
  const auto& voters = context_.state.configuration().voters;
  std::vector<disk_level> levels;
  for (const auto& [id, known] : measurements_)
    if (context_.state.configuration().is_voter(id) && (id == context_.self() || members_.is_reachable(id)))
      levels.push_back(level_after_writes(known));
  // Without a majority nothing commits. A voter that has not reported yet may have room.
  if (levels.size() <= voters.size() / 2)
    return disk_level::ok;
  std::ranges::sort(levels);
  return levels[voters.size() / 2];
}

/// A write has a sequence number by now, so its error takes its place in the log. Most writes are refused
/// before they get one, by their own node.
void disk_monitor::refuse_without_space(cluster::payload_header& header, raft::entry_data& entry,
                                        std::uint64_t unapplied_bytes) const {
  const auto level = projected_level(unapplied_bytes + entry.size());
  if (level <= header.tolerated)
    return;
  auto writes = cluster::decode_writes(entry);
  if (writes.empty()) // every node skips it, but it must not fill the disk either
    writes.push_back({header.id, 0, {}, false, disk_level::ok});
  for (auto& next : writes)
    if (level > next.tolerated)
      next = {next.id, 0, store::script_error(no_space_error(level))};
  entry = cluster::encode_writes(writes);
  header.needs_trial = false;
}

replica_id disk_monitor::successor() const {
  if (level_of(context_.self()) >= disk_level::full)
    for (const auto id : context_.state.configuration().voters)
      if (members_.is_reachable(id) && level_of(id) == disk_level::ok)
        return id;
  return no_replica;
}

} // namespace troupe::router
