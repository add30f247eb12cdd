// Tests Troupe's additional fault events and the reporting of requests lost to a killed replica.

#include "test/testkit/course/simulation_fixture.hpp"

#include <algorithm>
#include <doctest/doctest.h>

using namespace troupe;
using namespace troupe::test;

TEST_CASE("a crash event kills a replica without a graceful shutdown") {
  simulation_fixture fixture(
      with_events({{course::event_type::crash_leader, 1s}, {course::event_type::kill_non_leader, 2s}}));
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(7s);
  std::vector<bool> forced;
  for (const auto& item : fixture.actions)
    if (const auto* kill_action = std::get_if<kill>(&item))
      forced.push_back(kill_action->force);
  CHECK(forced == std::vector<bool>{true, false});
  CHECK(fixture.victims()[0] == replica_id{2});
}

TEST_CASE("paused replicas still receive messages, and resume wakes them all") {
  simulation_fixture fixture(with_events({{course::event_type::pause_leader, 1s},
                                          {course::event_type::pause_non_leader, 2s},
                                          {course::event_type::resume, 3s}}));
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(7s);
  std::vector<replica_id> paused;
  for (const auto& item : fixture.actions)
    if (const auto* freeze_action = std::get_if<freeze>(&item))
      paused.push_back(freeze_action->victim);
  REQUIRE(paused.size() == 2);
  CHECK(paused[0] == replica_id{2});
  CHECK(paused[1] != replica_id{2});
  fixture.take_deliveries();
  fixture.send_peer_message(0, "0002");
  CHECK(fixture.receivers() == std::vector<replica_id>{{2}});
  fixture.run_until(8s);
  std::vector<replica_id> resumed;
  for (const auto& item : fixture.actions)
    if (const auto* thaw_action = std::get_if<thaw>(&item))
      resumed.push_back(thaw_action->victim);
  std::sort(paused.begin(), paused.end());
  CHECK(resumed == paused);
}

TEST_CASE("an unanswered request records how soon its replica was killed") {
  auto config = with_events({{course::event_type::kill_leader, 1s}});
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(5s);
  fixture.simulator.finish(fixture.now);
  const auto count = fixture.simulator.stats().unanswered.size();
  REQUIRE(count > 0);
  for (const auto& request : fixture.simulator.stats().unanswered)
    CHECK(!request.killed_after);
  std::size_t with_victim = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    simulation_fixture lost(config, seed);
    lost.hello_all();
    lost.send_peer_message(0, "0001", {2});
    lost.run_until(5900ms);
    lost.run_until(6s);
    lost.simulator.finish(lost.now);
    for (const auto& request : lost.simulator.stats().unanswered) {
      CHECK(request.killed_after.has_value() == (request.replica == replica_id{2}));
      if (request.killed_after)
        CHECK(start + request.sent + *request.killed_after == start + 6s);
      with_victim += request.killed_after ? 1 : 0;
    }
  }
  CHECK(with_victim > 0);
}
