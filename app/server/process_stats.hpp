#pragma once

#include "actors/network/redis/node_status.hpp"
#include "app/version.hpp"

#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <fstream>

namespace troupe::app {

/// Fills in the version, the operating system, its memory figures and the CPU times.
inline void read_process_stats(redis::node_stats& stats) {
  stats.version = version;
  std::uint64_t total_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  stats.resident_memory = resident_pages * page_bytes;
  stats.system_memory = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) * page_bytes;
  if (utsname system{}; ::uname(&system) == 0)
    stats.os = std::string(system.sysname) + ' ' + system.release + ' ' + system.machine;
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  stats.cpu_seconds_system = seconds(usage.ru_stime);
  stats.cpu_seconds_user = seconds(usage.ru_utime);
}

} // namespace troupe::app
