#include "server/router/disk_admission.hpp"

#include "server/store/scripts/script_effects.hpp"

namespace troupe::router {

using cluster::disk_level;
using replication::footprint;

namespace {

constexpr std::string_view too_large_error =
    "NOSPACE The cluster is low on disk space, and this request is too large; this command had no effect";

/// The origin's own verdict is in the entry, but release 0.3.0 is more generous.
disk_level tolerated_by(const cluster::log_payload& write) {
  return store::classify_write(write.operation).tolerated;
}

disk_level tolerated_by_all(const std::vector<cluster::log_payload>& writes) {
  auto level = writes.empty() ? disk_level::ok : disk_level::full;
  for (const auto& write : writes)
    level = std::min(level, tolerated_by(write));
  return level;
}

/// Replaces the writes that do not tolerate `level` with the error, or all of them if there is no level.
void refuse(replication::candidate& entry, std::optional<disk_level> level, std::string_view error) {
  auto writes = cluster::decode_writes(entry.data);
  if (writes.empty()) { // every node skips it, but it must not fill the disk either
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

} // namespace

replication::verdict disk_admission::screen(replication::candidate& entry, footprint unapplied) {
  using replication::verdict;
  auto& size = entry.size;
  size.log_bytes = std::max(size.log_bytes, log_bytes_of(entry.data.size())); // a trial may have found more
  size.growth = entry.needs_trial ? 0 : store::max_growth_of_entry(entry.data.size());
  // That bound is crude, so it may claim only a quarter of the room.
  if (const auto total = unapplied + size; disk_.is_ample({total.log_bytes, 4 * total.growth})) {
    waiting_since_.reset();
    return entry.needs_trial ? verdict::try_first : verdict::propose;
  }

  const auto writes = cluster::decode_writes(entry.data);
  size.growth = 0;
  if (tolerated_by_all(writes) == disk_level::ok && !admits_any_write({unapplied.log_bytes, 0}, size))
    refuse(entry, disk_level::low, no_space_error(disk_level::low));
  else if (!entry.needs_trial)
    for (const auto& write : writes)
      size.growth += store::max_growth(write.operation);

  auto result = judge(unapplied.log_bytes, size.log_bytes);
  if (result == outcome::too_large) {
    refuse(entry, std::nullopt, too_large_error);
    result = judge(unapplied.log_bytes, size.log_bytes); // the errors need room too
  } else if (result == outcome::fills_disk) {
    refuse(entry, disk_level::full, no_space_error(disk_level::full));
  }
  if (result == outcome::waits)
    return verdict::wait;
  const bool may_not_fit = size.growth > 0 && !admits_any_write(unapplied, size);
  return entry.needs_trial || may_not_fit ? verdict::try_first : verdict::propose;
}

bool disk_admission::accept_trial(replication::candidate& entry, raft::entry_data tried, std::uint64_t growth,
                                  footprint unapplied) {
  const footprint size{log_bytes_of(tried.size()), growth};
  // Only its trial shows whether a script adds data. The client's node has refused the other writes that do.
  if (const auto error = members_.exhausted_memory_error();
      error && entry.needs_trial && growth > 0 &&
      tolerated_by_all(cluster::decode_writes(tried)) == disk_level::ok) {
    refuse(entry, std::nullopt, *error);
    return false;
  }
  if (!disk_.is_ample(unapplied + size)) {
    if (!admits_result(tried, unapplied, size)) {
      refuse(entry, entry.needs_trial ? std::nullopt : std::optional(disk_level::low),
             no_space_error(disk_level::low));
      return false;
    }
    // The effects of a script can be much larger than its request.
    if (size.log_bytes > entry.size.log_bytes) {
      const auto result = judge(unapplied.log_bytes, size.log_bytes);
      if (result != outcome::fits && result != outcome::spends_room) {
        entry.size.log_bytes = size.log_bytes;
        return false;
      }
    }
  }
  entry = {std::move(tried), false, size};
  return true;
}

/// Even a script that only deletes is added to the script cache, which must not take the margin either.
bool disk_admission::admits_result(const raft::entry_data& tried, footprint unapplied, footprint size) const {
  const auto tolerated = tolerated_by_all(cluster::decode_writes(tried));
  if (tolerated == disk_level::ok)
    return admits_any_write(unapplied, size);
  const auto level_of = [&](const disk_room& room) {
    return room.after_snapshot.value_or(room.now) >= disk_.marks().margin ? disk_level::ok : disk_level::low;
  };
  return tolerated == disk_level::full || size.growth == 0 ||
         disk_.of_majority<disk_level>(disk_.voter_rooms({0, unapplied.growth + size.growth}), level_of) ==
             disk_level::ok;
}

/// The last write may cross the mark of `low`, so that the cluster reports that level while it refuses
/// writes.
bool disk_admission::admits_any_write(footprint unapplied, footprint size) const {
  const auto marks = disk_.marks();
  const auto level_of = [&](const disk_room& room) {
    return room.least() >= marks.low && room.after(size).least() >= marks.margin ? disk_level::ok
                                                                                 : disk_level::low;
  };
  return disk_.of_majority<disk_level>(disk_.voter_rooms(unapplied), level_of) == disk_level::ok;
}

/// A single voter can make the entry wait too, because it would otherwise lose its room for good whenever its
/// snapshot is the slowest. But it may also have hung, so the wait has a timeout.
disk_admission::outcome disk_admission::judge(std::uint64_t unapplied_bytes, std::uint64_t bytes) {
  constexpr duration max_wait = std::chrono::seconds(15);
  const auto rooms = disk_.voter_rooms({unapplied_bytes, 0});
  const auto of_majority = [&](bool may_wait) {
    const auto outcome_at = [&](const disk_room& room) { return judge_node(room, bytes, may_wait); };
    auto result = disk_.of_majority<outcome>(rooms, outcome_at);
    // One large deletion can take all that a slow voter has left, and no snapshot might make room for it.
    if (bytes > disk_.segment_bytes() / 2 && disk_.cluster_level() != disk_level::ok)
      for (const auto& room : rooms)
        if (room.now >= disk_.marks().snapshot)
          result = std::max(result, outcome_at(room));
    return result;
  };
  const auto needs_snapshot = [&](const disk_room& room) { return will_snapshot_help(room, bytes); };
  if (const auto result = of_majority(true);
      result != outcome::waits && std::ranges::none_of(rooms, needs_snapshot)) {
    waiting_since_.reset();
    return result;
  }
  if (!waiting_since_)
    waiting_since_ = context_.now();
  return context_.now() < *waiting_since_ + max_wait ? outcome::waits : of_majority(false);
}

disk_admission::outcome disk_admission::judge_node(const disk_room& room, std::uint64_t bytes,
                                                   bool may_wait) const {
  const auto marks = disk_.marks();
  const auto left = room.after({bytes, 0});
  if (left.now >= marks.own_entries)
    return outcome::fits;
  // Even a snapshot that is not certain to fit often does, because it is compressed.
  if (may_wait && (room.is_snapshotting || room.unreported > marks.segment / 2))
    return outcome::waits;
  if (will_snapshot_help(room, bytes) && (may_wait || room.is_snapshotting))
    return outcome::waits;
  if (bytes > disk_.segment_bytes() / 2)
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
