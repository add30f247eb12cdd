#include "actors/disk/retention.hpp"

#include "actors/disk/record.hpp"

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

bool prune_history(const std::filesystem::path& data_dir, const retention_options& options,
                   std::filesystem::file_time_type now) {
  const auto files = list_by_age(data_dir / history_name);
  if (files.empty())
    return false;
  std::uint64_t bytes = 0;
  for (const auto& found : files)
    bytes += found.bytes;
  std::error_code error;
  auto max_bytes = options.max_bytes ? *options.max_bytes : default_history_bytes(data_dir);
  if (const auto space = std::filesystem::space(data_dir, error); !error)
    max_bytes = std::min<std::uint64_t>(max_bytes, (bytes + space.available) / 2);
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
