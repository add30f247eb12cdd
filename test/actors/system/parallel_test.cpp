#include "actors/system/parallel.hpp"

#include <doctest/doctest.h>

#include <array>
#include <latch>
#include <stdexcept>
#include <string>

namespace troupe::test::parallel_test {

namespace {

/// Counts the calls for each index.
struct call_counts {
  explicit call_counts(std::size_t count) : counts(count) {}
  bool are_all_one() const {
    return std::ranges::all_of(counts, [](const std::atomic<int>& calls) { return calls == 1; });
  }
  std::vector<std::atomic<int>> counts;
};

} // namespace

TEST_CASE("parallel: a loop visits each index once") {
  for (const auto count : std::array<std::size_t, 4>{0, 1, 7, 1'000})
    for (const auto size : std::array<std::size_t, 3>{1, 3, 10}) {
      CAPTURE(count);
      CAPTURE(size);
      call_counts single(count), batched(count);
      parallel_for(count, size, [&](std::size_t index) { return ++single.counts.at(index) > 0; });
      parallel_for_batches(count, size, [&](std::size_t index) { ++batched.counts.at(index); });
      CHECK(single.are_all_one());
      CHECK(batched.are_all_one());
    }
}

TEST_CASE("parallel: no call begins after one has returned false") {
  std::size_t calls = 0;
  parallel_for(10, 1, [&](std::size_t) { return ++calls < 3; });
  CHECK(calls == 3);
}

TEST_CASE("parallel: an exception on another thread reaches the caller, and ends the loop") {
  const auto caller = std::this_thread::get_id();
  std::latch both_run(2);
  const auto work = [&](std::size_t index) {
    if (index < 2)
      both_run.arrive_and_wait();
    if (std::this_thread::get_id() != caller)
      throw std::runtime_error("failed");
    return true;
  };
  constexpr auto endless = std::size_t{1} << 60;
  CHECK_THROWS_WITH(parallel_for(endless, 2, work), "failed");
}

TEST_CASE("parallel: results are consumed in order, whichever is ready first") {
  std::latch later_one_has_begun(1);
  std::vector<std::size_t> consumed;
  run_in_order(
      1'000, 2,
      [&](std::size_t index) {
        if (index == 0)
          later_one_has_begun.wait();
        if (index == 2)
          later_one_has_begun.count_down();
        if (index == 4)
          throw std::runtime_error("its turn never comes");
        return index;
      },
      [&](std::size_t result) {
        consumed.push_back(result);
        return result < 3;
      });
  CHECK(consumed == std::vector<std::size_t>{0, 1, 2, 3});
}

TEST_CASE("parallel: one job runs on the calling thread") {
  std::vector<std::thread::id> threads;
  run_in_order(
      2, 1, [](std::size_t) { return std::this_thread::get_id(); },
      [&](std::thread::id thread) {
        threads.push_back(thread);
        return true;
      });
  CHECK(threads == std::vector(2, std::this_thread::get_id()));
}

TEST_CASE("parallel: concurrent calls can wait for each other, and the first in order decides the error") {
  std::latch all_run(5), all_fail(5);
  const auto square = [&](std::size_t index) {
    all_run.arrive_and_wait();
    return index * index;
  };
  CHECK(run_concurrently(5, square) == std::vector<std::size_t>{0, 1, 4, 9, 16});
  const auto fail = [&](std::size_t index) -> int {
    all_fail.arrive_and_wait();
    throw std::runtime_error(std::to_string(index));
  };
  CHECK_THROWS_WITH(run_concurrently(5, fail), "0");
}

} // namespace troupe::test::parallel_test
