#pragma once
// Loops whose iterations run on several threads. Each returns or throws only after its threads have ended.

#include <sched.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace troupe {

/// The number of cores that this process may use.
inline std::size_t core_count() {
  cpu_set_t cores;
  if (::sched_getaffinity(0, sizeof cores, &cores) == 0)
    return static_cast<std::size_t>(CPU_COUNT(&cores));
  return std::max(1U, std::thread::hardware_concurrency());
}

/// Calls the function on a new thread, and returns a future whose destructor waits for that thread. If no
/// thread can be started, the future's `get` calls the function instead.
template <class Function>
auto in_background(Function function) {
  // If no thread can be started, `std::async` takes its argument a second time, so that must not be moved.
  const auto call = [shared = std::make_shared<Function>(std::move(function))] { return (*shared)(); };
  return std::async(std::launch::async | std::launch::deferred, call);
}

/// Calls `work(0)` to `work(count - 1)` on up to `jobs` threads, one of which is the caller's. It uses fewer
/// if no more can be started. Once a call has returned false or thrown, no further call begins, and the
/// exception propagates.
template <class Work>
void parallel_for(std::size_t count, std::size_t jobs, const Work& work) {
  std::atomic<std::size_t> next = 0;
  const auto take_indices = [&] {
    try {
      for (auto index = next++; index < count; index = next++)
        if (!work(index))
          next = count;
    } catch (...) {
      next = count;
      throw;
    }
  };
  std::vector<std::future<void>> others;
  while (others.size() + 1 < std::min(jobs, count))
    others.push_back(in_background(take_indices));
  take_indices();
  for (auto& other : others)
    other.get();
}

/// A `parallel_for` on all cores, for short calls that return nothing.
/// @param batch  the number of calls that are worth a thread, at least 1
template <class Work>
void parallel_for_batches(std::size_t count, std::size_t batch, const Work& work) {
  parallel_for((count + batch - 1) / batch, std::min(core_count(), count / batch), [&](std::size_t number) {
    for (auto index = number * batch; index < std::min(count, (number + 1) * batch); ++index)
      work(index);
    return true;
  });
}

/// Calls `run(0)` to `run(count - 1)` on up to `jobs` threads, with the outcome that one thread would have.
/// The calling thread passes the results to `consume`, in that order, until it returns false. An exception
/// from `run` propagates in its turn. With one job, no thread is started. Otherwise it throws
/// std::system_error if one cannot be.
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

/// Returns the results of `run(0)` to `run(count - 1)`. It starts a thread for each, so it suits calls that
/// wait for the network. If several throw, the exception with the lowest index propagates.
template <class Run>
auto run_concurrently(std::size_t count, const Run& run) {
  std::vector<decltype(run(count))> results;
  run_in_order(count, count, run, [&](auto result) {
    results.push_back(std::move(result));
    return true;
  });
  return results;
}

} // namespace troupe
