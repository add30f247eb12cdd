#pragma once

#include "app/version.hpp"
#include "server/common/logging.hpp"
#include "server/resp/node_status.hpp"

#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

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

/// Fills in the version, the process id, the operating system, its memory figures and the CPU times.
inline void read_process_stats(resp::node_stats& stats) {
  stats.version = version;
  stats.process_id = ::getpid();
  stats.dropped_log_lines = common::dropped_log_lines();
  std::uint64_t total_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  stats.resident_memory = resident_pages * page_bytes;
  stats.system_memory = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) * page_bytes;
  if (utsname system{}; ::uname(&system) == 0)
    stats.os = std::string(system.sysname) + ' ' + system.release + ' ' + system.machine;
  stats.allocator = read_allocator_stats();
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
