#pragma once

#include "app/version.hpp"
#include "server/common/logging.hpp"
#include "server/resp/node_status.hpp"

#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <chrono>
#include <fstream>

/// jemalloc's control interface. Null if a sanitizer has replaced the allocator.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace troupe::app {

inline resp::node_stats::allocator_stats read_allocator_stats() {
  if (mallctl == nullptr)
    return {};
  std::uint64_t epoch = 1;
  mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch); // refreshes the statistics
  const auto read = [](const char* name) {
    std::size_t bytes = 0, size = sizeof bytes;
    mallctl(name, &bytes, &size, nullptr, 0);
    return bytes;
  };
  return {read("stats.allocated"), read("stats.active"), read("stats.resident")};
}

/// The figures that are expensive to read. Refreshing jemalloc's takes 700,000 instructions.
struct process_memory {
  std::uint64_t resident = 0;
  std::uint64_t system = 0;
  resp::node_stats::allocator_stats allocator;
};

/// As in Redis, the figures are up to 100 ms old, because INFO, ROLE and CLUSTER may ask for each command.
inline const process_memory& recent_process_memory() {
  thread_local process_memory memory;
  thread_local std::chrono::steady_clock::time_point valid_until;
  if (const auto now = std::chrono::steady_clock::now(); now >= valid_until) {
    valid_until = now + std::chrono::milliseconds(100);
    std::uint64_t total_pages = 0, resident_pages = 0;
    std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
    const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    memory = {resident_pages * page_bytes, static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) * page_bytes,
              read_allocator_stats()};
  }
  return memory;
}

/// Fills in the version, the process id, the operating system, its memory figures and the CPU times.
inline void read_process_stats(resp::node_stats& stats) {
  stats.version = version;
  stats.process_id = ::getpid();
  stats.dropped_log_lines = common::dropped_log_lines();
  const auto& memory = recent_process_memory();
  stats.resident_memory = memory.resident;
  stats.system_memory = memory.system;
  stats.allocator = memory.allocator;
  if (utsname system{}; ::uname(&system) == 0)
    stats.os = std::string(system.sysname) + ' ' + system.release + ' ' + system.machine;
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  stats.cpu_seconds_system = seconds(usage.ru_stime);
  stats.cpu_seconds_user = seconds(usage.ru_utime);
  ::getrusage(RUSAGE_THREAD, &usage);
  stats.main_thread_seconds_system = seconds(usage.ru_stime);
  stats.main_thread_seconds_user = seconds(usage.ru_utime);
}

} // namespace troupe::app
