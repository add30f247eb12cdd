#include "protocol/cluster/cluster_clock.hpp"

#include <doctest/doctest.h>

namespace cluster_clock_test {

using namespace troupe;
using namespace std::chrono_literals;
using cluster::cluster_clock;
using std::chrono::milliseconds;

/// Node 1 of three, elected after a restart. Its last entry is a minute old.
struct restarted_leader {
  restarted_leader() {
    clock.observe(true_time(-1min), now);
    clock.become_leader(now);
  }
  wall_time true_time(milliseconds skew = 0ms) const {
    return {1'700'000'000'000 + (now.since_start + skew) / 1ms};
  }
  cluster_clock::context context() const { return {now, true_time(own_skew), offset, voters}; }
  std::int64_t log_error_ms() const { return clock.log_time(now).ms - true_time().ms; }

  /// Polls for `length`, and applies new offsets. `skews` are those of nodes 1, 2 and so on.
  void run(milliseconds length, const std::vector<milliseconds>& skews) {
    own_skew = skews[0];
    for (const auto end = now + length; now < end;) {
      now = now + cluster_clock::poll_interval;
      for (std::size_t n = 1; n < skews.size(); ++n)
        clock.receive({static_cast<std::uint16_t>(n + 1)}, false, {now, true_time(skews[n]), 0}, now);
      offset = clock.adjust(context()).offset.value_or(offset);
    }
  }

  instant now{10s};
  milliseconds own_skew{0}, offset{0};
  std::vector<replica_id> voters{{1}, {2}, {3}};
  cluster_clock clock{{1}};
};

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: downtime is counted once a majority agrees") {
  CHECK(!clock.is_ready(context()));
  run(1s, {24h, 0h});
  CHECK(clock.is_ready(context()));
  run(10s, {24h, 0h, 48h});
  CHECK(log_error_ms() == -60'000);
  run(500ms, {24h, 0h, 0h});
  CHECK(log_error_ms() == 0);
  CHECK(offset.count() == 0);
  CHECK(clock.skews(context()).skews.at({1}) / 1h == 24);
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: a lag that changes during its write is stored next") {
  voters = {{1}};
  run(1s, {0h});
  std::vector<std::int64_t> hours;
  const auto poll = [&](milliseconds skew, std::optional<bool> result) {
    own_skew = skew;
    clock.update_lag(context(), [&](milliseconds lag) {
      hours.push_back(std::chrono::round<std::chrono::hours>(lag).count());
      return result;
    });
  };
  poll(24h, std::nullopt);
  poll(0h, std::nullopt);
  SUBCASE("the write succeeds") {
    poll(0h, true);
    poll(0h, true);
    poll(0h, true);
    CHECK(hours == std::vector<std::int64_t>{24, 24, 24, 0});
  }
  SUBCASE("the write fails") {
    poll(0h, false);
    poll(48h, true); // too soon after the failure
    now = now + 10s;
    poll(24h, true);
    poll(24h, true);
    CHECK(hours == std::vector<std::int64_t>{24, 24, 24, 24});
  }
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: a fast minority clock does not advance time") {
  run(10s, {4s, 0s});
  CHECK(log_error_ms() == 0);
  CHECK(offset.count() == 0);
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: learners and stale samples do not count") {
  run(1s, {0h, 24h, -24h});
  run(3s, {0h});
  run(1s, {24h});
  run(10s, {24h, 0h, -24h, 24h});
  CHECK(!clock.is_synchronized());
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: only a lasting error changes the offset") {
  run(1s, {0h, 0h, 0h});
  for (int glitch = 0; glitch < 3; ++glitch) {
    run(2s, {1h, 1h, 1h});
    CHECK(offset.count() == 0);
    run(1s, {0h, 0h, 0h});
  }
  run(4s, {0h, 1h, 1h});
  CHECK(offset.count() == 3'600'000);
  CHECK(log_error_ms() == 0);
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: a small error is slewed away") {
  run(1s, {0h, 0h, 0h});
  run(5s, {100ms, 100ms, 100ms});
  CHECK(log_error_ms() == 10);
  run(2min, {-100ms, -100ms, -100ms});
  CHECK(log_error_ms() == -99);
  CHECK(offset.count() == 0);
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: a peer that kept running supplies log time") {
  clock.receive({2}, false, {now, true_time(24h), true_time().ms * 1000, true}, now);
  run(5s, {24h, 24h});
  CHECK(log_error_ms() == 0);
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: network delay is not skew") {
  clock.receive({2}, false, {now - 1500ms, true_time(-1400ms), 0}, now);
  clock.adjust(context());
  CHECK(log_error_ms() == 0);
}

TEST_CASE_FIXTURE(restarted_leader, "cluster clock: late and out-of-range responses are ignored") {
  clock.receive({2}, true, {now - 3s, true_time(), 1, true}, now);
  clock.receive({2}, true, {never, true_time(), 1, true}, now);
  clock.receive({2}, true, {now, true_time(), INT64_MAX}, now);
  clock.receive({3}, true, {now, max_wall_time, 0}, now);
  clock.adjust(context());
  CHECK(log_error_ms() == -60'000);
}

} // namespace cluster_clock_test
