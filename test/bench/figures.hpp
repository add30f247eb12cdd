#pragma once
// What the measurements make of many figures.

#include <algorithm>
#include <chrono>
#include <ctime>
#include <stdexcept>
#include <vector>

namespace troupe::bench {

struct bench_failed : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// The figure below which so many per cent of all lie; 0 if there is none.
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

/// Of the processor, by this process: what others do on the machine does not count.
inline double cpu_seconds(clockid_t clock = CLOCK_PROCESS_CPUTIME_ID) {
  timespec t{};
  if (::clock_gettime(clock, &t) != 0)
    throw bench_failed("a process is gone");
  return static_cast<double>(t.tv_sec) + 1e-9 * static_cast<double>(t.tv_nsec);
}

} // namespace troupe::bench
