#include "server/router/monitoring/disk_monitor.hpp"

#include "actors/disk/storage.hpp"
#include <fmt/format.h>

namespace troupe::router {

using cluster::disk_level;

namespace {

/// Converts a size for signed arithmetic. Caps it, so that the size of an unlimited disk cannot overflow.
std::int64_t signed_bytes(std::uint64_t bytes) {
  return static_cast<std::int64_t>(std::min(bytes, std::uint64_t{1} << 60U));
}

} // namespace

disk_room disk_room::after(replication::footprint entries) const {
  auto left = *this;
  left.now -= signed_bytes(entries.log_bytes + entries.growth);
  left.unreported += signed_bytes(entries.log_bytes);
  if (left.after_snapshot)
    *left.after_snapshot -= 2 * signed_bytes(entries.growth);
  return left;
}

// ---- measurements

bool disk_monitor::on_local_space(const actors::disk_space& space) {
  const auto level_before = level_of(context_.self());
  const auto available_before = local_available();
  segment_bytes_ = space.segment_bytes;
  measured_snapshot_ = space.snapshot;
  record(context_.self(), {space.available, space.capacity, space.stored});
  warn_if_worse_than(level_before);
  const auto [low, high] = std::minmax(space.available, available_before);
  return level_of(context_.self()) != level_before || (is_short(low) && low != high);
}

void disk_monitor::set_next_snapshot_bytes(std::uint64_t bytes) {
  const auto level_before = level_of(context_.self());
  next_snapshot_bytes_ = bytes;
  warn_if_worse_than(level_before);
}

/// Warns of each level at most every ten minutes, because each snapshot can cross the same threshold.
void disk_monitor::warn_if_worse_than(disk_level before) {
  const auto level = level_of(context_.self());
  if (level <= before || (muted_until_.contains(level) && context_.now() < muted_until_.at(level)))
    return;
  muted_until_[level] = context_.now() + std::chrono::minutes(10);
  const auto& known = measurements_.at(context_.self());
  context_.host.log(
      actors::log_level::warning,
      fmt::format("disk space is {}: {} of {} bytes are available, and a snapshot takes up to {}",
                  to_string(level), known.available, known.capacity, next_snapshot_bytes_));
}

/// Whether clients could use up the room between two periodic reports.
bool disk_monitor::is_short(std::uint64_t available) const {
  return available < reserve() + 16 * segment_bytes_;
}

void disk_monitor::on_peer_space(replica_id peer, const cluster::status_report& report) {
  std::erase_if(measurements_, [this](const auto& known) {
    return known.first != context_.self() && context_.state.cluster().was_removed(known.first);
  });
  // A node that starts sends its first report before it has measured its disk.
  if (report.disk_available == UINT64_MAX && report.is_catching_up.value) {
    measurements_.erase(peer);
    return;
  }
  const auto capacity = report.disk_capacity.value;
  record(peer, {.available = report.disk_available,
                .capacity = capacity,
                .stored = capacity == 0 ? report.applied : report.disk_index.value,
                .is_snapshotting = report.is_snapshotting});
}

void disk_monitor::record(replica_id node, measurement measured) {
  const auto later = checkpoints_.upper_bound(measured.stored);
  if (measured.stored >= context_.state.applied() || checkpoints_.empty())
    measured.logged_bytes = logged_bytes_;
  else
    measured.logged_bytes = (later == checkpoints_.begin() ? later : std::prev(later))->second;
  measured.is_current = measured.stored >= applied_at_check_;
  measurements_[node] = measured;
}

void disk_monitor::on_applied(std::uint64_t payload_bytes, std::uint64_t entries) {
  constexpr std::size_t max_checkpoints = 256;
  logged_bytes_ += log_bytes_of(payload_bytes, entries);
  if (checkpoints_.empty() || logged_bytes_ - checkpoints_.rbegin()->second > segment_bytes_ / 16) {
    checkpoints_[context_.state.applied()] = logged_bytes_;
    if (checkpoints_.size() > max_checkpoints)
      checkpoints_.erase(checkpoints_.begin());
  }
  if (logged_bytes_ - requested_at_bytes_ > segment_bytes_ / 4 && local_available() != UINT64_MAX)
    measure();
}

/// Asks the log store to measure the disk, and tells it whether to keep room for catching up. A node whose
/// snapshot does not fit can only go on until its disk is full. While the others are a majority without it,
/// it stops a little earlier, so that it can catch up once data has been deleted. If they elect no leader,
/// they may need it after all.
void disk_monitor::measure() {
  requested_at_bytes_ = logged_bytes_;
  const auto voters = context_.state.configuration().voters.size();
  context_.out.disk_space_request = {.keeps_catch_up_room =
                                         substitutes().size() > voters / 2 &&
                                         checks_without_leader_ < actors::max_checks_without_leader};
}

void disk_monitor::check(const std::vector<replica_id>& fit) {
  checks_without_leader_ = context_.has_leader() ? 0 : checks_without_leader_ + 1;
  for (const auto& [id, known] : measurements_)
    short_checks_[id] = keeps_room(id) ? 0 : short_checks_[id] + 1;
  hand_over_if_short(fit);
  applied_at_check_ = context_.state.applied();
  measure();
}

/// Transfers leadership if this leader has no room for its snapshot. The transferee must have room and must
/// not lag, because a transfer blocks writes until it has caught up.
void disk_monitor::hand_over_if_short(const std::vector<replica_id>& fit) {
  if (!context_.is_leader() || !has_lost_room(context_.self()))
    return;
  for (const auto id : substitutes())
    if (keeps_room(id) && measurements_.at(id).is_current &&
        (!context_.out.transfer || std::ranges::count(fit, id) > 0))
      context_.out.transfer = {id};
}

std::uint64_t disk_monitor::local_available() const {
  const auto found = measurements_.find(context_.self());
  return found == measurements_.end() ? UINT64_MAX : found->second.available;
}

// ---- as reported

/// Computes a node's room from its report. One segment is subtracted from the room after a snapshot, because
/// the used part of the active segment survives.
disk_room disk_monitor::reported_room(const measurement& known) const {
  const auto snapshot_bytes = signed_bytes(next_snapshot_bytes_);
  disk_room room{signed_bytes(known.available) - snapshot_bytes, std::nullopt, 0, known.is_snapshotting,
                 snapshot_bytes};
  if (known.capacity > 0)
    room.after_snapshot = signed_bytes(known.capacity) - 2 * snapshot_bytes - marks().segment;
  return room;
}

bool disk_monitor::is_full(const disk_room& room) const {
  return room.now + room.snapshot_bytes < marks().segment / 16;
}

disk_level disk_monitor::level_at(const disk_room& room) const {
  return room.least() >= marks().low ? disk_level::ok : is_full(room) ? disk_level::full : disk_level::low;
}

disk_level disk_monitor::level_of(replica_id node) const {
  const auto found = measurements_.find(node);
  return found == measurements_.end() ? disk_level::ok : level_at(reported_room(found->second));
}

disk_level disk_monitor::cluster_level() const {
  const auto is_ok = [this](const auto& known) { return reported_room(known.second).least() >= marks().low; };
  if (std::ranges::all_of(measurements_, is_ok))
    return disk_level::ok;
  std::vector<disk_room> rooms;
  for (const auto& [id, known] : measurements_)
    if (is_reachable_voter(id))
      rooms.push_back(reported_room(known));
  return of_majority<disk_level>(rooms, [this](const disk_room& room) { return level_at(room); });
}

bool disk_monitor::is_freeing_space() const {
  const auto found = measurements_.find(context_.self());
  // A log that is stalled frees nothing, and may be waiting for a snapshot that keeps no entries.
  return found != measurements_.end() && found->second.capacity > 0 && found->second.available > 0 &&
         is_short(found->second.available) &&
         measured_snapshot_ < context_.state.snapshots().last_snapshot().index;
}

bool disk_monitor::would_snapshot_make_room() const {
  const auto found = measurements_.find(context_.self());
  if (found == measurements_.end())
    return false;
  const auto room = reported_room(found->second);
  return room.now >= marks().snapshot && room.after_snapshot > room.now;
}

std::optional<log_index> disk_monitor::full_peer_index() const {
  for (const auto& [id, known] : measurements_)
    if (id != context_.self() && is_full(reported_room(known)) && members_.is_reachable(id))
      return known.stored;
  return std::nullopt;
}

bool disk_monitor::is_reachable_voter(replica_id node) const {
  return context_.state.configuration().is_voter(node) &&
         (node == context_.self() || members_.is_reachable(node));
}

bool disk_monitor::keeps_room(replica_id node) const {
  const auto found = measurements_.find(node);
  return found == measurements_.end() || reported_room(found->second).least() >= marks().snapshot;
}

/// Whether the node lacks room for its snapshot, and either is full or has lacked it in two checks in a row.
/// One reading can be too low, while the file system frees the blocks of an old snapshot.
bool disk_monitor::has_lost_room(replica_id node) const {
  const auto checks = short_checks_.find(node);
  return !keeps_room(node) &&
         (level_of(node) == disk_level::full || (checks != short_checks_.end() && checks->second >= 2));
}

std::vector<replica_id> disk_monitor::substitutes() const {
  std::vector<replica_id> nodes;
  if (!keeps_room(context_.self()))
    for (const auto& [id, known] : measurements_)
      if (id != context_.self() && is_reachable_voter(id) && !has_lost_room(id))
        nodes.push_back(id);
  return nodes;
}

// ---- for the leader

disk_room disk_monitor::projected_room(replica_id node, const measurement& known) const {
  auto room = reported_room(known).after({logged_bytes_ - known.logged_bytes, 0});
  if (node == context_.self())
    room.is_snapshotting = context_.state.is_snapshotting();
  return room;
}

bool disk_monitor::is_ample(replication::footprint entries) const {
  return std::ranges::all_of(measurements_, [&](const auto& known) {
    return projected_room(known.first, known.second).after(entries).least() >= marks().low ||
           (known.first != context_.self() && !members_.is_reachable(known.first));
  });
}

std::vector<disk_room> disk_monitor::voter_rooms(replication::footprint entries) const {
  std::vector<disk_room> rooms;
  for (const auto& [id, known] : measurements_)
    if (is_reachable_voter(id))
      rooms.push_back(projected_room(id, known).after(entries));
  return rooms;
}

} // namespace troupe::router
