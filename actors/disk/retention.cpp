#include "actors/disk/retention.hpp"

#include "actors/disk/record.hpp"
#include "actors/disk/volume_space.hpp"

#include <algorithm>
#include <tuple>

namespace troupe::disk {

namespace {

bool is_segment_or_snapshot(std::string_view name) { return segment_number(name) || snapshot_position(name); }

struct retained_file {
  std::filesystem::path path;
  std::filesystem::file_time_type modified_at;
  std::uint64_t bytes = 0;
};

/// Returns the segments and snapshots, the oldest first.
std::vector<retained_file> list_by_age(const std::filesystem::path& directory) {
  std::vector<retained_file> files;
  std::error_code error;
  for (std::filesystem::directory_iterator next(directory, error), end; !error && next != end;
       next.increment(error)) {
    std::error_code gone;
    retained_file found{next->path(), next->last_write_time(gone), next->file_size(gone)};
    if (!gone && is_segment_or_snapshot(found.path.filename().string()))
      files.push_back(std::move(found));
  }
  std::ranges::sort(files, [](const auto& a, const auto& b) {
    return std::tie(a.modified_at, a.path) < std::tie(b.modified_at, b.path);
  });
  return files;
}

/// Retained snapshots count too: after a FLUSHALL, the current one is tiny.
std::uint64_t default_history_bytes(const std::filesystem::path& data_dir) {
  constexpr std::uint64_t snapshot_multiple = 4;
  std::uint64_t bytes = 1 << 30;
  for (const auto& directory : {data_dir, data_dir / history_name})
    for (const auto& found : list_by_age(directory))
      if (snapshot_position(found.path.filename().string()))
        bytes = std::max(bytes, snapshot_multiple * found.bytes);
  return bytes;
}

std::uint64_t total_bytes(const std::vector<retained_file>& files) {
  std::uint64_t bytes = 0;
  for (const auto& found : files)
    bytes += found.bytes;
  return bytes;
}

/// The next snapshot is assumed to be as large as the newest one.
std::uint64_t reserve_bytes(const std::filesystem::path& data_dir, const retention_options& options) {
  constexpr std::uint64_t reserved_segments = 3;
  std::uint64_t snapshot_bytes = 0;
  for (const auto& found : list_by_age(data_dir))
    if (snapshot_position(found.path.filename().string()))
      snapshot_bytes = found.bytes;
  return snapshot_bytes + reserved_segments * options.segment_bytes;
}

} // namespace

/// Nothing is synced: a crash can lose only history, and its reader detects gaps.
void retaining_file_system::remove(const std::string& name) {
  if (is_enabled_ && is_segment_or_snapshot(name)) {
    const std::filesystem::path path = path_of(name), history = path_of(history_name);
    std::error_code error;
    close_file(name);
    if (std::filesystem::create_directory(history, error))
      std::filesystem::permissions(history, std::filesystem::perms::owner_all, error);
    // The file serves restores up to this moment, so its retention begins now.
    std::filesystem::last_write_time(path, std::filesystem::file_time_type::clock::now(), error);
    std::filesystem::rename(path, history / name, error);
    if (!error)
      return;
  }
  posix_file_system::remove(name);
}

/// Lists the directory only if it has changed, which `prune_history` does without telling this object.
std::uint64_t retaining_file_system::history_bytes() {
  std::error_code error;
  const auto modified_at = std::filesystem::last_write_time(path_of(history_name), error);
  if (!is_enabled_ || error)
    return 0;
  const std::lock_guard lock(mutex_);
  if (measured_ && measured_->modified_at == modified_at)
    return measured_->bytes;
  // Timestamps are coarse, so a change right after the previous one may leave the time as it is.
  constexpr std::chrono::milliseconds resolution{20};
  const bool is_settled = modified_at + resolution < std::filesystem::file_time_type::clock::now();
  const auto bytes = total_bytes(list_by_age(path_of(history_name)));
  measured_ = is_settled ? std::optional(measurement{modified_at, bytes}) : std::nullopt;
  return bytes;
}

bool retaining_file_system::drop_history(std::uint64_t bytes) {
  if (!is_enabled_)
    return false;
  bool has_dropped = false;
  for (const auto& oldest : list_by_age(path_of(history_name))) {
    if (bytes == 0)
      break;
    std::error_code error;
    std::filesystem::remove(oldest.path, error);
    if (error)
      continue;
    has_dropped = true;
    bytes -= std::min(bytes, oldest.bytes);
  }
  return has_dropped;
}

bool prune_history(const std::filesystem::path& data_dir, const retention_options& options,
                   std::filesystem::file_time_type now) {
  const auto files = list_by_age(data_dir / history_name);
  if (files.empty())
    return false;
  auto bytes = total_bytes(files);
  std::error_code error;
  auto max_bytes = options.max_bytes ? *options.max_bytes : default_history_bytes(data_dir);
  if (const auto space = volume_space(data_dir)) {
    const std::uint64_t room = bytes + space->available;
    max_bytes = std::min({max_bytes, room / 2, room - std::min(room, reserve_bytes(data_dir, options))});
  }
  bool was_cut_short = false;
  for (const auto& oldest : files) {
    const bool has_expired = options.time.count() == 0 || oldest.modified_at + options.time <= now;
    if (!has_expired && bytes <= max_bytes)
      break;
    was_cut_short |= !has_expired;
    std::filesystem::remove(oldest.path, error);
    bytes -= oldest.bytes;
  }
  return was_cut_short;
}

} // namespace troupe::disk
