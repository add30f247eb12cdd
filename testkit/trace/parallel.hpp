#pragma once
// Spreads the work on a large trace over all cores. If no thread can be started, the caller does the work.

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <thread>
#include <vector>

namespace troupe::trace {

inline std::size_t core_count() { return std::max(1U, std::thread::hardware_concurrency()); }

/// The result's destructor waits for the function, and its `get` rethrows an exception.
template <class Function>
auto in_background(Function function) {
  // If no thread can be started, `std::async` takes its argument a second time, so that must not be moved.
  const auto call = [shared = std::make_shared<Function>(std::move(function))] { return (*shared)(); };
  return std::async(std::launch::async | std::launch::deferred, call);
}

/// Calls `function(index)` for each index below `count`, in any order.
/// @param batch  so many calls are worth a thread
template <class Function>
void for_each_index(std::size_t count, std::size_t batch, const Function& function) {
  std::atomic<std::size_t> next = 0;
  const auto work = [&] {
    for (auto first = next.fetch_add(batch); first < count; first = next.fetch_add(batch))
      for (auto index = first; index < std::min(count, first + batch); ++index)
        function(index);
  };
  std::vector<std::future<void>> helpers;
  while (helpers.size() + 1 < std::min(core_count(), count / batch))
    helpers.push_back(in_background(work));
  work();
  for (auto& helper : helpers)
    helper.get();
}

} // namespace troupe::trace
