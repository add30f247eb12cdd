#pragma once
// Helpers for running simulations in parallel.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <future>
#include <poll.h>
#include <vector>

namespace troupe::sim {

/// Polls the descriptor of a stop_signal without blocking.
inline bool stop_requested(int descriptor) {
  pollfd file{descriptor, POLLIN, 0};
  return ::poll(&file, 1, 0) > 0;
}

/// Calls `work(0)` to `work(count - 1)` on up to `jobs` threads. Stops early and returns false if a call
/// returns false. Rethrows a worker's exception after all threads have finished.
template <class Work>
bool parallel_for(std::size_t count, std::size_t jobs, Work&& work) {
  std::atomic<std::size_t> next = 0;
  std::atomic<bool> stopped = false;
  const auto worker_loop = [&] {
    try {
      for (auto i = next++; i < count && !stopped; i = next++)
        if (!work(i))
          stopped = true;
    } catch (...) {
      stopped = true;
      throw;
    }
  };
  std::vector<std::future<void>> workers;                 // their destructors wait
  for (std::size_t i = 1; i < std::min(jobs, count); ++i) // the calling thread is also a worker
    workers.push_back(std::async(std::launch::async, worker_loop));
  worker_loop();
  for (auto& worker : workers)
    worker.get();
  return !stopped;
}

} // namespace troupe::sim
