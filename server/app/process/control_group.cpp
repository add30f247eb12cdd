#include "server/app/process/control_group.hpp"

#include <algorithm>
#include <fstream>
#include <string>
#include <string_view>

namespace troupe::app {

namespace {

/// UINT64_MAX if the directory sets no limit.
std::uint64_t read_limit(const std::filesystem::path& directory) {
  constexpr std::uint64_t no_limit = std::uint64_t{1} << 62; // version 1 reports a number close to 2^63
  auto lowest = UINT64_MAX;
  for (const auto* const name : {"memory.max", "memory.high", "memory.limit_in_bytes"})
    if (std::uint64_t bytes = 0; std::ifstream(directory / name) >> bytes && bytes < no_limit)
      lowest = std::min(lowest, bytes);
  return lowest;
}

} // namespace

std::optional<control_group> control_group::find(const std::filesystem::path& root) {
  std::optional<control_group> lowest;
  std::ifstream groups(root / "proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool is_unified = line.starts_with("0::");
    if (!is_unified && line.find(":memory:") == line.npos)
      continue;
    const auto mount = root / (is_unified ? "sys/fs/cgroup" : "sys/fs/cgroup/memory");
    // A container may see its own group at the mount point, whatever path it is told.
    std::filesystem::path group = line.substr(line.find(':', line.find(':') + 1) + 1);
    for (group = group.relative_path();; group = group.parent_path()) {
      if (const auto bytes = read_limit(mount / group); bytes < (lowest ? lowest->limit : UINT64_MAX))
        lowest = control_group{mount / group, bytes};
      if (group.empty())
        break;
    }
  }
  return lowest;
}

std::uint64_t control_group::used_bytes() const {
  constexpr std::string_view version_2_fields[] = {"anon",         "shmem",      "sock",
                                                   "kernel_stack", "pagetables", "slab_unreclaimable"};
  constexpr std::string_view version_1_fields[] = {"total_rss", "total_shmem"};
  std::uint64_t version_1_bytes = 0, version_2_bytes = 0;
  std::ifstream statistics(directory / "memory.stat");
  std::string name;
  for (std::uint64_t bytes = 0; statistics >> name >> bytes;) {
    version_1_bytes += std::ranges::count(version_1_fields, name) > 0 ? bytes : 0;
    version_2_bytes += std::ranges::count(version_2_fields, name) > 0 ? bytes : 0;
  }
  return std::max(version_1_bytes, version_2_bytes);
}

} // namespace troupe::app
