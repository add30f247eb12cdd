#pragma once
// Runs independent simulations on several threads, with the outcome that one thread would have.

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <future>
#include <map>
#include <mutex>
#include <sched.h>
#include <thread>
#include <vector>

namespace troupe::testkit::chaos {

/// The number of cores that this process may use.
inline std::size_t core_count() {
  cpu_set_t cores;
  return sched_getaffinity(0, sizeof cores, &cores) == 0 ? static_cast<std::size_t>(CPU_COUNT(&cores)) : 1;
}

/// Calls `run(0)` to `run(count - 1)` on up to `jobs` threads. The calling thread passes their results to
/// `consume`, in that order, until it returns false. An exception from `run` propagates in its turn. With one
/// job, no thread is started.
template <class Run, class Consume>
void run_in_order(std::size_t count, std::size_t jobs, const Run& run, const Consume& consume) {
  using result = decltype(run(count));
  jobs = std::min(jobs, count);
  if (jobs <= 1) {
    for (std::size_t index = 0; index < count && consume(run(index)); ++index) {
    }
    return;
  }
  const auto max_ahead = 32 * jobs; // bounds the memory of the results that wait for a long run
  std::mutex mutex;
  std::condition_variable_any changed;
  std::map<std::size_t, std::future<result>> results;
  std::size_t next = 0, consumed = 0;
  const auto work = [&](const std::stop_token& stop) {
    std::unique_lock lock(mutex);
    while (changed.wait(lock, stop, [&] { return next < consumed + max_ahead; }) && next < count &&
           !stop.stop_requested()) {
      std::packaged_task<result()> task([&run, index = next] { return run(index); });
      results.emplace(next++, task.get_future());
      changed.notify_all();
      lock.unlock();
      task();
      lock.lock();
    }
  };
  std::stop_source stop;
  std::vector<std::jthread> workers;
  const std::unique_ptr<std::stop_source, void (*)(std::stop_source*)> stop_before_joining(
      &stop, [](std::stop_source* source) { source->request_stop(); });
  while (workers.size() < jobs)
    workers.emplace_back(work, stop.get_token());
  const auto take_next = [&] {
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return results.contains(consumed); });
    changed.notify_all();
    return std::move(results.extract(consumed++).mapped());
  };
  for (std::size_t index = 0; index < count && consume(take_next().get()); ++index) {
  }
}

} // namespace troupe::testkit::chaos
