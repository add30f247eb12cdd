#pragma once

// The memory limit of this process's control group, in version 1 or 2.

#include <cstdint>
#include <filesystem>
#include <optional>

namespace troupe::app {

struct control_group {
  /// Of this process's group and its ancestors, the one with the lowest limit. Nullopt if none has a limit.
  /// @param root  where `proc/` and `sys/` are
  static std::optional<control_group> find(const std::filesystem::path& root = "/");

  /// The bytes that count against the limit and that the kernel cannot reclaim, so not the file cache. They
  /// include the other processes of the group. 0 if they cannot be read.
  std::uint64_t used_bytes() const;

  std::filesystem::path directory;
  /// In bytes. It includes `memory.high`, above which the kernel all but stops a process that has no swap.
  std::uint64_t limit = 0;
};

} // namespace troupe::app
