#pragma once
// Statistics and timing helpers for the benchmarks.

#include <algorithm>
#include <chrono>
#include <ctime>
#include <stdexcept>
#include <vector>

namespace troupe::bench {

struct bench_failed : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// `percent` is 0 to 100. Returns 0 if there are no samples.
inline double at_percent(std::vector<double> all, double percent) {
  if (all.empty())
    return 0;
  std::sort(all.begin(), all.end());
  return all[std::min(all.size() - 1,
                      static_cast<std::size_t>(static_cast<double>(all.size()) * percent / 100))];
}

inline double median(std::vector<double> all) { return at_percent(std::move(all), 50); }

inline double seconds_since(std::chrono::steady_clock::time_point t) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - t).count();
}

/// CPU time, by default of this process. Excludes other load on the machine.
inline double cpu_seconds(clockid_t clock = CLOCK_PROCESS_CPUTIME_ID) {
  timespec t{};
  if (::clock_gettime(clock, &t) != 0)
    throw bench_failed("cannot read the CPU clock: the process has exited");
  return static_cast<double>(t.tv_sec) + 1e-9 * static_cast<double>(t.tv_nsec);
}

} // namespace troupe::bench
