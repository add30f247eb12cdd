#include "server/app/process/resources.hpp"

#include "server/common/process.hpp"
#include "server/store/limits/counted_heap.hpp"

#include <jemalloc/jemalloc.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <stdexcept>
#include <string>

namespace troupe::app {

namespace {

#ifdef TROUPE_HAS_JEMALLOC

const std::uint64_t* thread_counter(const char* name) {
  std::uint64_t* counter = nullptr;
  std::size_t size = sizeof counter;
  if (::mallctl(name, static_cast<void*>(&counter), &size, nullptr, 0) != 0)
    throw std::runtime_error("this jemalloc was built without statistics, which max-request-memory needs");
  return counter;
}

std::int64_t thread_heap_bytes() {
  // Volatile, because compilers assume that allocating changes no visible memory.
  thread_local const volatile std::uint64_t* const allocated = thread_counter("thread.allocatedp");
  thread_local const volatile std::uint64_t* const freed = thread_counter("thread.deallocatedp");
  return static_cast<std::int64_t>(*allocated - *freed);
}

#else

std::int64_t thread_heap_bytes() { return store::counted_heap::bytes(); }

#endif

} // namespace

std::optional<std::uint64_t> cgroup_memory_limit(const std::filesystem::path& root) {
  std::optional<std::uint64_t> lowest;
  std::ifstream groups(root / "proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool is_unified = line.starts_with("0::");
    if (!is_unified && line.find(":memory:") == line.npos)
      continue;
    const auto mount = root / (is_unified ? "sys/fs/cgroup" : "sys/fs/cgroup/memory");
    // A container may see its own group at the mount point, whatever path it is told.
    std::filesystem::path group = line.substr(line.find(':', line.find(':') + 1) + 1);
    for (group = group.relative_path();; group = group.parent_path()) {
      if (std::uint64_t bytes = 0;
          std::ifstream(mount / group / (is_unified ? "memory.max" : "memory.limit_in_bytes")) >> bytes)
        lowest = std::min(lowest.value_or(bytes), bytes);
      if (group.empty())
        break;
    }
  }
  return lowest;
}

std::uint64_t process_memory_limit() {
  const auto host_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                          static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const auto limit =
      std::min(cgroup_memory_limit().value_or(UINT64_MAX), common::process_data_limit().value_or(UINT64_MAX));
  constexpr std::uint64_t no_limit = std::uint64_t{1} << 62; // version 1 reports a number close to 2^63
  return limit < no_limit ? std::min(limit, host_bytes) : host_bytes / 2;
}

std::uint64_t default_client_memory(std::uint64_t process_bytes) {
  constexpr std::uint64_t min_bytes = 80 << 20; // a client's largest command, and its reply
  constexpr std::uint64_t max_bytes = 1 << 30;
  return std::clamp(process_bytes / 8, min_bytes, max_bytes);
}

store::resource_gauges process_gauges() {
  thread_heap_bytes(); // fails now, instead of during a request
  return {thread_heap_bytes,
          []() -> std::chrono::nanoseconds { return std::chrono::steady_clock::now().time_since_epoch(); }};
}

void use_small_thread_stacks() {
#ifdef TROUPE_HAS_JEMALLOC // sanitizers need large stacks
  constexpr std::size_t stack_bytes = 1 << 20;
  pthread_attr_t attributes;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_setstacksize(&attributes, stack_bytes);
  ::pthread_setattr_default_np(&attributes);
  ::pthread_attr_destroy(&attributes);
#endif
}

} // namespace troupe::app
