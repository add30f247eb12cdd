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
inline double percentile(std::vector<double> samples, double percent) {
  if (samples.empty())
    return 0;
  std::sort(samples.begin(), samples.end());
  return samples[std::min(samples.size() - 1,
                          static_cast<std::size_t>(static_cast<double>(samples.size()) * percent / 100))];
}

inline double median(std::vector<double> samples) { return percentile(std::move(samples), 50); }

inline double seconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

/// CPU time, by default of this process. Excludes other load on the machine.
inline double cpu_seconds(clockid_t clock = CLOCK_PROCESS_CPUTIME_ID) {
  timespec now{};
  if (::clock_gettime(clock, &now) != 0)
    throw bench_failed("cannot read the CPU clock: the process has exited");
  return static_cast<double>(now.tv_sec) + 1e-9 * static_cast<double>(now.tv_nsec);
}

} // namespace troupe::bench
