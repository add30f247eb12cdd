#include "server/replication/commit_timer.hpp"

#include <doctest/doctest.h>

namespace troupe::test::commit_timer_test {

using namespace std::chrono_literals;

struct timed_writes {
  timed_writes() { timer.on_entry(term, 0, now); }

  /// Each write takes that long, and is followed in the log by that many bytes of others.
  void write(int count, duration time, std::size_t other_bytes = 0) {
    for (int n = 0; n < count; ++n) {
      const auto arrived_at = now + 1s;
      now = arrived_at + time;
      timer.on_entry(term, 50, now);
      timer.on_lone_write(arrived_at, now);
      timer.on_entry(term, other_bytes, now);
    }
  }

  replication::commit_timer timer;
  term_number term{1};
  instant now;
};

TEST_CASE_FIXTURE(timed_writes, "commit timer: the time rises for a slower disk, but not for a job's queue") {
  write(1, 2ms);
  write(20, 900ms, 1'000'000);
  CHECK(timer.value() == 2ms);
  write(20, 50ms, 1'000);
  CHECK(timer.value() == 50ms);
}

TEST_CASE_FIXTURE(timed_writes, "commit timer: the time does not rise in the pauses of a job") {
  write(1, 2ms);
  for (int burst = 0; burst < 10; ++burst) {
    write(1, 400ms, 1'000'000);
    write(2, 400ms);
  }
  CHECK(timer.value() == 2ms);
}

TEST_CASE_FIXTURE(timed_writes, "commit timer: a job gives a first estimate, and can lower it") {
  timer.on_entry(term, 1'000'000, now);
  for (const duration time : {50ms, 20ms}) {
    write(1, time, 1'000'000);
    CHECK(timer.value() == time);
  }
}

TEST_CASE_FIXTURE(timed_writes, "commit timer: an election is no part of a commit") {
  term = term_number{2};
  write(1, 1s);
  CHECK(timer.value() == 0ms);
  write(1, 2ms);
  CHECK(timer.value() == 2ms);
}

} // namespace troupe::test::commit_timer_test
