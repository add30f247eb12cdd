#include "server/app/process/mapping_limit.hpp"

#include "server/common/process.hpp"

#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <fstream>
#include <string>

namespace troupe::app {

#ifdef TROUPE_HAS_JEMALLOC

namespace {

/// Reads `vm.max_map_count` at its first call.
std::int64_t max_mappings() {
  static const auto limit = [] {
    constexpr std::int64_t kernel_default = 65'530;
    std::int64_t value = 0;
    return std::ifstream("/proc/sys/vm/max_map_count") >> value ? value : kernel_default;
  }();
  return limit;
}

/// Counts the mappings of this process, without allocating. Returns 0 if they cannot be read.
std::int64_t count_mappings() {
  const int file = ::open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
  if (file < 0)
    return 0;
  std::int64_t lines = 0;
  char text[4096];
  for (ssize_t size = 0; (size = ::read(file, text, sizeof text)) > 0;)
    lines += std::count(text, text + size, '\n');
  ::close(file);
  return lines;
}

/// Whether half of the allowed mappings exist. Call before each unmapping, which adds at most one. Counting
/// is slow, so it is repeated only when another eighth may have been added.
bool has_many_mappings() {
  static std::atomic<std::int64_t> calls = 0, mappings = 0;
  if (++calls % (max_mappings() / 8 + 1) == 0)
    mappings = count_mappings();
  return mappings >= max_mappings() / 2;
}

/// Whether the pages on both sides of the range are mapped.
bool is_inside_mapping(void* address, std::size_t size) {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  // With this flag, the call only checks that the whole range is mapped.
  return ::msync(static_cast<char*>(address) - page, size + 2 * page, MS_ASYNC) == 0;
}

/// jemalloc's `dalloc` hook: unmaps the range, or returns true to keep it. Runs on any thread, and must not
/// allocate.
bool unmap_or_keep(extent_hooks_t*, void* address, std::size_t size, bool, unsigned) {
  constexpr std::size_t large_gap_bytes = 1 << 20;
  if (has_many_mappings() && size < large_gap_bytes && is_inside_mapping(address, size))
    return true;
  return ::munmap(address, size) != 0;
}

template <class T>
T read_allocator_value(const std::string& name) {
  T value{};
  std::size_t size = sizeof value; // NOLINT(bugprone-sizeof-expression): some values are pointers
  ::mallctl(name.c_str(), static_cast<void*>(&value), &size, nullptr, 0);
  return value;
}

} // namespace

void limit_heap_mappings() {
  if (!common::process_data_limit())
    return;
  max_mappings(); // the first call allocates
  const auto name =
      "arena." + std::to_string(read_allocator_value<unsigned>("thread.arena")) + ".extent_hooks";
  static extent_hooks_t hooks = [&] {
    auto changed = *read_allocator_value<extent_hooks_t*>(name);
    changed.dalloc = unmap_or_keep;
    changed.decommit = nullptr; // it would split the mapping too
    return changed;
  }();
  auto* address = &hooks;
  ::mallctl(name.c_str(), nullptr, nullptr, static_cast<void*>(&address), sizeof(void*));
}

#else

void limit_heap_mappings() {}

#endif

} // namespace troupe::app
