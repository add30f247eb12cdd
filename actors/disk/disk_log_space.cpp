// How `disk_log` shares a disk's space between its segments and its snapshots, and what it reports about
// that.

#include "actors/disk/disk_log.hpp"

#include <algorithm>

namespace troupe::disk {

disk_log::space_report disk_log::last_report() const {
  const std::lock_guard lock(space_mutex_);
  return space_;
}

actors::storage_space disk_log::space() const {
  const auto report = last_report();
  const auto free = files_.free_bytes();
  if (free == unlimited_bytes)
    return {report.is_stalled ? 0 : free, options_.segment_bytes};
  const auto outside_log = free + files_.history_bytes() + report.unfinished_bytes + report.finished_bytes;
  return {report.is_stalled ? 0 : outside_log + report.log_bytes, options_.segment_bytes,
          outside_log + report.file_bytes, report.end, report.base};
}

actors::room_level disk_log::room() const {
  constexpr std::uint64_t few_records_bytes = 512;
  const auto report = last_report();
  if (report.is_stalled)
    return actors::room_level::stalled;
  if (report.log_bytes < few_records_bytes && files_.free_bytes() < few_records_bytes)
    return actors::room_level::exhausted;
  return report.file_bytes - report.log_bytes > report.space_bytes / 2 ? actors::room_level::tight
                                                                       : actors::room_level::ample;
}

void disk_log::report_log_space() {
  const std::uint64_t unused_bytes = segments_.back().file_bytes - offset_;
  auto bytes = unused_bytes;
  for (std::size_t i = 0; i + 1 < segments_.size() && segments_[i].last_entry <= keep_after_; ++i)
    bytes += segments_[i].file_bytes;
  auto file_bytes = stored_base_bytes_;
  for (const auto& next : segments_)
    file_bytes += next.file_bytes;
  const std::lock_guard lock(space_mutex_);
  space_.log_bytes = bytes;
  space_.file_bytes = file_bytes;
  space_.end = stored_end_.index;
  if (space_.finished_index <= stored_base_.index)
    space_.finished_bytes = 0;
  if (bytes == unused_bytes || is_removal_postponed_)
    space_.base = stored_base_.index;
}

void disk_log::report_local_space(const raft::staged_snapshot& staged) {
  const std::lock_guard lock(space_mutex_);
  space_.unfinished_bytes = local_stager_.unfinished_bytes();
  if (staged.data) {
    space_.finished_bytes = staged.data->stored_size();
    space_.finished_index = staged.last_index;
    space_.finished = staged.data;
  } else if (space_.finished.expired()) { // it was never published, and the current one takes its room
    space_.finished_bytes = 0;
  }
}

std::uint64_t disk_log::bytes_to_keep_free(const batch& pending) const {
  const bool keeps_room = keeps_catch_up_room_ && !pending.entries.empty() && !pending.may_use_catch_up_room;
  return keeps_room ? 2 * options_.segment_bytes : 0;
}

/// Returns the size of the next segment. It takes of the snapshot's room only what its batch needs, and only
/// if that may not wait. The size of the snapshot is unknown, but a disk must hold three of them.
std::size_t disk_log::limit_to_snapshot_room(std::size_t segment_bytes, std::size_t needed_bytes,
                                             bool may_wait) {
  const auto free = keeps_snapshot_room_ ? files_.free_bytes() : unlimited_bytes;
  if (free == unlimited_bytes)
    return segment_bytes;
  report_log_space(); // this batch may have published a snapshot
  const std::lock_guard lock(space_mutex_);
  const auto staged = space_.unfinished_bytes + space_.finished_bytes;
  space_.space_bytes = free + staged + space_.file_bytes;
  const auto kept = std::max(space_.space_bytes / 3, staged) - staged;
  const auto usable = free - std::min(free, kept);
  if (may_wait && usable < needed_bytes)
    throw disk_full(files_.path_of("") + ": the remaining space is kept for the next snapshot");
  return std::clamp<std::uint64_t>(usable, needed_bytes, segment_bytes);
}

/// Segments shrink as the disk fills, so that the log can use all of it, and a small snapshot still fits.
std::size_t disk_log::choose_segment_bytes(const std::string& name, std::size_t needed_bytes,
                                           std::uint64_t kept_bytes) {
  const std::uint64_t usual = options_.segment_bytes;
  auto free = files_.make_room(std::max<std::uint64_t>(2 * usual, needed_bytes) + kept_bytes);
  free -= std::min(free, kept_bytes);
  // A preallocation that fails would briefly take the space that a snapshot is using.
  if (free < needed_bytes)
    throw disk_full(files_.path_of(name) + ": No space left on device");
  return std::max<std::uint64_t>(needed_bytes, free < 2 * usual ? free / 4 : usual);
}

} // namespace troupe::disk
