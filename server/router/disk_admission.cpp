#include "server/router/disk_admission.hpp"

#include "server/store/scripts/script_effects.hpp"

namespace troupe::router {

using cluster::disk_level;
using replication::footprint;

namespace {

constexpr std::string_view too_large_error =
    "NOSPACE The cluster is low on disk space, and this request is too large; this command had no effect";

/// The worst disk level at which the write is admitted: `ok` if it may add data.
disk_level tolerated_by(const cluster::log_payload& write) {
  return store::classify_write(write.operation).tolerated;
}

/// The worst disk level at which all the writes are admitted; `ok` for an entry that cannot be decoded.
disk_level tolerated_by_all(const std::vector<cluster::log_payload>& writes) {
  auto level = writes.empty() ? disk_level::ok : disk_level::full;
  for (const auto& write : writes)
    level = std::min(level, tolerated_by(write));
  return level;
}

/// Replaces the writes that do not tolerate `level` with the error, or all of them if there is no level.
void refuse(replication::candidate& entry, std::optional<disk_level> level, std::string_view error) {
  auto writes = cluster::decode_writes(entry.data);
  if (writes.empty()) { // every node skips an undecodable entry, but it must not fill the disk either
    writes.push_back({cluster::decode_header(entry.data).value().id, 0, {}});
    level.reset();
  }
  const auto is_refused = [&](const auto& write) { return !level || tolerated_by(write) < *level; };
  if (std::ranges::none_of(writes, is_refused))
    return;
  for (auto& write : writes)
    if (is_refused(write))
      write = {write.id, 0, store::script_error(error)};
  entry = {cluster::encode_writes(writes)};
  entry.size.log_bytes = log_bytes_of(entry.data.size());
}

/// Whether a majority of the voters has enough room after these entries; see `disk_monitor::of_majority`.
template <class Predicate>
bool holds_for_majority(const disk_monitor& disk, footprint entries, const Predicate& is_enough) {
  const auto level_of = [&](const disk_room& room) {
    return is_enough(room) ? disk_level::ok : disk_level::low;
  };
  return disk.of_majority<disk_level>(disk.voter_rooms(entries), level_of) == disk_level::ok;
}

} // namespace

replication::verdict disk_admission::screen(replication::candidate& entry, footprint unapplied) {
  using replication::verdict;
  auto& size = entry.size;
  // Keep a larger size that an earlier trial of this entry has found.
  size.log_bytes = std::max(size.log_bytes, log_bytes_of(entry.data.size()));
  size.growth = entry.needs_trial ? 0 : store::max_growth_of_entry(entry.data.size());
  // The usual case: all disks have ample room, so the entry need not be decoded. The bound on its growth is
  // crude, and may therefore claim only a quarter of the room.
  if (const auto total = unapplied + size; disk_.is_ample({total.log_bytes, 4 * total.growth})) {
    waiting_since_.reset();
    return entry.needs_trial ? verdict::try_first : verdict::propose;
  }

  // Space is short. Check the data that the entry adds, and then the bytes that it takes in the log.
  screen_growth(entry, unapplied.log_bytes);
  const auto result = screen_log_bytes(entry, unapplied.log_bytes);
  if (result == outcome::waits)
    return verdict::wait;
  // If the bound on the growth does not fit, a trial finds the real growth.
  const bool may_not_fit = size.growth > 0 && !admits_new_data(unapplied, size);
  return entry.needs_trial || may_not_fit ? verdict::try_first : verdict::propose;
}

/// Refuses the writes that add data if there is no room for them even without any growth. Otherwise bounds
/// the entry's growth write by write, unless a trial will measure it.
void disk_admission::screen_growth(replication::candidate& entry, std::uint64_t unapplied_bytes) const {
  const auto writes = cluster::decode_writes(entry.data);
  const bool adds_data = tolerated_by_all(writes) == disk_level::ok;
  entry.size.growth = 0;
  if (adds_data && !admits_new_data({unapplied_bytes, 0}, entry.size))
    return refuse(entry, disk_level::low, no_space_error(disk_level::low));
  if (!entry.needs_trial)
    for (const auto& write : writes)
      entry.size.growth += store::max_growth(write.operation);
}

/// Refuses the writes that the logs cannot take. Returns `waits` if the entry cannot be proposed yet.
disk_admission::outcome disk_admission::screen_log_bytes(replication::candidate& entry,
                                                         std::uint64_t unapplied_bytes) {
  const auto result = check_log_room(unapplied_bytes, entry.size.log_bytes);
  if (result == outcome::too_large) {
    refuse(entry, std::nullopt, too_large_error);
    return check_log_room(unapplied_bytes, entry.size.log_bytes); // the errors need room too
  }
  if (result == outcome::fills_disk)
    refuse(entry, disk_level::full, no_space_error(disk_level::full));
  return result;
}

bool disk_admission::accept_trial(replication::candidate& entry, raft::entry_data tried, std::uint64_t growth,
                                  footprint unapplied) {
  const footprint size{log_bytes_of(tried.size()), growth, entry.size.memory};
  if (!disk_.is_ample(unapplied + size)) {
    if (!admits_result(tried, unapplied, size)) {
      refuse(entry, entry.needs_trial ? std::nullopt : std::optional(disk_level::low),
             no_space_error(disk_level::low));
      return false;
    }
    // Check the logs again if the entry has grown: the effects of a script can be much larger than its
    // request. If they do not fit, the next `screen` sees their size, and waits or refuses.
    if (size.log_bytes > entry.size.log_bytes) {
      const auto result = check_log_room(unapplied.log_bytes, size.log_bytes);
      if (result != outcome::fits && result != outcome::spends_room) {
        entry.size.log_bytes = size.log_bytes;
        return false;
      }
    }
  }
  entry = {std::move(tried), false, size};
  return true;
}

/// Whether a majority has room for the data that a trial has added. Even a script that only deletes grows the
/// script cache, which must not take the margin either.
bool disk_admission::admits_result(const raft::entry_data& tried, footprint unapplied, footprint size) const {
  const auto tolerated = tolerated_by_all(cluster::decode_writes(tried));
  if (tolerated == disk_level::ok)
    return admits_new_data(unapplied, size);
  if (tolerated == disk_level::full || size.growth == 0)
    return true;
  return holds_for_majority(disk_, {0, unapplied.growth + size.growth}, [&](const disk_room& room) {
    return room.after_snapshot.value_or(room.now) >= disk_.marks().margin;
  });
}

/// Whether a majority has room for a write that adds data: a node must be at or above the mark `low` before
/// it, and keep the margin after it. The last write may thus cross `low`, so that the cluster reports that
/// level while it refuses writes.
bool disk_admission::admits_new_data(footprint unapplied, footprint size) const {
  const auto marks = disk_.marks();
  return holds_for_majority(disk_, unapplied, [&](const disk_room& room) {
    return room.least() >= marks.low && room.after(size).least() >= marks.margin;
  });
}

/// Decides whether the voters' logs can take `bytes` more, and times the wait if they cannot yet. A single
/// voter can make the entry wait, because it would otherwise lose its room for good whenever its snapshot is
/// the slowest. That voter may also have hung, so the wait has a timeout.
disk_admission::outcome disk_admission::check_log_room(std::uint64_t unapplied_bytes, std::uint64_t bytes) {
  constexpr duration max_wait = std::chrono::seconds(15);
  const auto rooms = disk_.voter_rooms({unapplied_bytes, 0});
  const auto needs_snapshot = [&](const disk_room& room) { return will_snapshot_help(room, bytes); };
  if (const auto result = outcome_for_voters(rooms, bytes, /*may_wait=*/true);
      result != outcome::waits && std::ranges::none_of(rooms, needs_snapshot)) {
    waiting_since_.reset();
    return result;
  }
  if (!waiting_since_)
    waiting_since_ = context_.now();
  if (context_.now() < *waiting_since_ + max_wait)
    return outcome::waits;
  return outcome_for_voters(rooms, bytes, /*may_wait=*/false);
}

/// The best outcome that a majority has. While the cluster is short of space, a large entry must also suit
/// each voter that still has room for its snapshot: one large deletion can take all that a slow voter has
/// left.
disk_admission::outcome disk_admission::outcome_for_voters(const std::vector<disk_room>& rooms,
                                                           std::uint64_t bytes, bool may_wait) const {
  const auto outcome_at = [&](const disk_room& room) { return outcome_for_node(room, bytes, may_wait); };
  auto result = disk_.of_majority<outcome>(rooms, outcome_at);
  if (is_large(bytes) && disk_.cluster_level() != disk_level::ok)
    for (const auto& room : rooms)
      if (room.now >= disk_.marks().snapshot)
        result = std::max(result, outcome_at(room));
  return result;
}

/// What `bytes` more in the log do to one node.
/// @param may_wait  false after the timeout: then only a running snapshot that is certain to help is awaited
disk_admission::outcome disk_admission::outcome_for_node(const disk_room& room, std::uint64_t bytes,
                                                         bool may_wait) const {
  const auto marks = disk_.marks();
  const auto left = room.after({bytes, 0});
  if (left.now >= marks.own_entries)
    return outcome::fits;
  // Wait for a snapshot in progress, or for a new report if much of the room is an estimate. Even a snapshot
  // that is not certain to fit often does, because it is compressed.
  if (may_wait && (room.is_snapshotting || room.unreported > marks.segment / 2))
    return outcome::waits;
  if (will_snapshot_help(room, bytes) && (may_wait || room.is_snapshotting))
    return outcome::waits;
  if (is_large(bytes))
    return outcome::too_large;
  return disk_.is_full(left) ? outcome::fills_disk : outcome::spends_room;
}

/// Whether the entry does not fit now, and the node takes a snapshot that is certain to make room for it.
bool disk_admission::will_snapshot_help(const disk_room& room, std::uint64_t bytes) const {
  const auto marks = disk_.marks();
  const auto needed = marks.own_entries + static_cast<std::int64_t>(bytes);
  return room.now < std::min(needed, marks.low) && room.now >= marks.snapshot &&
         room.after_snapshot >= needed;
}

} // namespace troupe::router
