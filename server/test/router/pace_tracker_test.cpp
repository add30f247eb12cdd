// Which members bulk writes wait for.

#include "server/replication/pace_tracker.hpp"

#include <doctest/doctest.h>

namespace troupe::test::pace_tracker_test {

namespace {

using namespace std::chrono_literals;
using enum cluster::member_condition::pace_rule;

constexpr replica_id self{0}, fast{1}, slow{2};

/// This node has applied 100 entries, and so has `fast`. `slow` has applied 50.
struct tracker_fixture : replication::pace_tracker {
  tracker_fixture() : pace_tracker(self, 600ms) {
    set_members({{self, always}, {fast, always}, {slow, always}});
    run(10ms, false);
  }

  /// Members that have an entry in `reports` answer.
  void run(duration time, bool is_held_up) {
    for (const auto end = now + time; now < end; now = now + 10ms) {
      on_applied(reports[self].applied, now);
      set_held_up(is_held_up, now);
      on_asked(now);
      for (auto& [id, report] : reports) {
        report.snapshot_bytes += id == snapshotting ? 1 : 0;
        on_report(id, report, now);
      }
      update(now);
    }
  }
  std::uint64_t paced() const { return applied_everywhere().value; }

  instant now{10s};
  std::map<replica_id, cluster::progress_report> reports{{self, {{100}}}, {fast, {{100}}}, {slow, {{50}}}};
  replica_id snapshotting = no_replica;
};

} // namespace

TEST_CASE_FIXTURE(tracker_fixture, "pace: a member that takes less than half of the time keeps pacing") {
  for (int round = 0; round < 100; ++round) {
    run(40ms, true);
    run(60ms, false);
  }
  CHECK(paced() == 50);
  CHECK(slowest() == slow);
  CHECK_FALSE(is_too_slow(slow));
}

TEST_CASE_FIXTURE(tracker_fixture,
                  "pace: one that takes more is left out, until it has caught up for a while") {
  for (int round = 0; round < 15; ++round) {
    run(80ms, true);
    run(20ms, false);
  }
  CHECK(paced() == 100);
  CHECK(is_too_slow(slow));

  reports[slow].applied = {100};
  run(10ms, false);
  CHECK_FALSE(is_too_slow(slow));
  reports[self].applied = reports[fast].applied = {200};
  run(10s, false);
  CHECK(paced() == 200);

  reports[slow].applied = {200};
  run(10ms, false);
  reports[self].applied = reports[fast].applied = {300};
  run(10ms, false);
  CHECK(paced() == 200);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: a leader that is too slow is left out once it has handed over") {
  set_leader(slow);
  run(10s, true);
  CHECK(paced() == 50);
  CHECK(is_too_slow(slow));
  set_leader(fast);
  run(10ms, true);
  CHECK(paced() == 100);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: a member keeps pacing while its snapshot advances") {
  snapshotting = slow;
  run(10s, true);
  CHECK(paced() == 50);
  snapshotting = no_replica;
  run(1'300ms, true);
  CHECK(paced() == 100);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: only a minority is left out for slowness") {
  reports[fast].applied = {60};
  run(10s, true);
  CHECK(paced() == 50);
  set_members({{self, always}, {fast, if_most_lag}, {slow, if_most_lag}});
  run(10ms, true);
  CHECK(paced() == 60);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: any number of members is left out for silence or their condition") {
  reports[fast].applied = {60};
  run(10ms, true);
  reports.erase(slow);
  set_members({{self, always}, {fast, never}, {slow, always}});
  run(500ms, false);
  CHECK(paced() == 50);
  run(200ms, false);
  CHECK(paced() == 100);

  reports[slow].applied = {50}; // it is back, and gets its chance to catch up
  run(10ms, false);
  CHECK(paced() == 50);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: what is on its way to a distant member does not count") {
  reports[slow].applied = {100};
  on_round_trip(slow, 100ms, now);
  reports[self].applied = reports[fast].applied = {200};
  run(90ms, false);
  CHECK(paced() == 200);
  run(30ms, false);
  CHECK(paced() == 100);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: a removed member is not awaited, even if its report arrives late") {
  set_members({{self, always}, {fast, always}});
  on_round_trip(slow, 1ms, now);
  run(10ms, true);
  CHECK(paced() == 100);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: the slowest member sets it, in any order") {
  reports[fast].applied = {40};
  run(10ms, false);
  CHECK(paced() == 40);
  CHECK(slowest() == fast);
  reports[fast].applied = reports[slow].applied = {200};
  run(10ms, false);
  CHECK(slowest() == self);
  on_applied({150}, now);
  on_applied({160}, now); // in the same millisecond
  on_report(self, {{160}}, now);
  update(now);
  CHECK(paced() == 160);
}

TEST_CASE_FIXTURE(tracker_fixture, "pace: a member that is away does not shield a slow one") {
  set_members({{self, always}, {fast, replication::pace_tracker::pace_rule::never}, {slow, always}});
  reports[fast].applied = {10};
  run(1s, true);
  CHECK(paced() == 100);
  CHECK(slowest() == self);
  CHECK(is_too_slow(slow));
  CHECK_FALSE(is_too_slow(fast));
}

} // namespace troupe::test::pace_tracker_test
