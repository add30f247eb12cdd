#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

namespace troupe::disk {

/// The size and the free space of the file system that holds `path`. Returns nullopt if they are unknown,
/// which does not mean that it is full: ramfs and some network and FUSE file systems report no size.
inline std::optional<std::filesystem::space_info> volume_space(const std::filesystem::path& path) {
  std::error_code ignored; // all numbers are then `unknown`
  const auto space = std::filesystem::space(path, ignored);
  constexpr auto unknown = UINTMAX_MAX;
  if (space.capacity == 0 || space.capacity == unknown || space.available == unknown)
    return std::nullopt;
  return space;
}

} // namespace troupe::disk
