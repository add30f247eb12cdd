#include "test/testkit/course/simulation_fixture.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <set>

namespace troupe::test::simulation_test {

TEST_CASE("requests are spread evenly over the lifetime, which begins after the start wait") {
  auto config = example_scenario();
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.run_until(4999ms);
  CHECK(fixture.take_deliveries().empty());
  fixture.run_until(5s);
  CHECK(fixture.take_deliveries().size() == 1);
  fixture.run_until(5099ms);
  CHECK(fixture.take_deliveries().empty());
  fixture.run_until(5100ms);
  CHECK(fixture.take_deliveries().size() == 1);
  fixture.run_until(6s);
  CHECK(fixture.take_deliveries().size() == 9);
  fixture.run_until(16s);
  CHECK(fixture.take_deliveries().size() == 89);
  CHECK(fixture.simulator.stats().puts == 100);
}

TEST_CASE("only a hello updates a replica's address") {
  simulation_fixture fixture(example_scenario());
  fixture.hello(3);
  fixture.send_peer_message(3, "FFFF");
  fixture.hello(3);
  const auto address_updates =
      std::count_if(fixture.actions.begin(), fixture.actions.end(), [](const action& item) {
        const auto* update = std::get_if<update_address>(&item);
        return update && update->replica == replica_id{3};
      });
  CHECK(address_updates == 2);
}

TEST_CASE("the run lasts for start wait, lifetime and end wait") {
  simulation_fixture fixture(example_scenario());
  fixture.hello_all();
  fixture.run_until(16999ms);
  CHECK_FALSE(fixture.simulator.finished());
  fixture.run_until(17s);
  CHECK(fixture.simulator.finished());
  fixture.simulator.finish(fixture.now);
  CHECK(fixture.simulator.stats().elapsed == 17s);
}

TEST_CASE("the simulator wakes up at least every 100 ms") {
  simulation_fixture fixture(example_scenario());
  CHECK(fixture.simulator.next_due() == start + 100ms);
  fixture.run_until(70ms);
  CHECK(fixture.simulator.next_due() == start + 170ms);
}

TEST_CASE("peer messages are forwarded unchanged") {
  simulation_fixture fixture(example_scenario());
  fixture.hello_all();
  const std::string unusual_json =
      R"( { "src":"0001","dst":"0003",  "leader":"FFFF","type":"x","b":[1.50] } )";
  fixture.send_raw(1, unusual_json);
  const auto deliveries = fixture.take_deliveries();
  REQUIRE(deliveries.size() == 1);
  CHECK(deliveries[0].to == replica_id{3});
  CHECK(deliveries[0].bytes == unusual_json);
}

TEST_CASE("a broadcast goes to all others and counts once for each") {
  simulation_fixture fixture(example_scenario());
  fixture.hello_all();
  fixture.send_peer_message(1, "FFFF");
  CHECK(fixture.receivers() == std::vector<replica_id>{{0}, {2}, {3}, {4}});
  CHECK(fixture.simulator.stats().total_msgs == 4);
  CHECK(fixture.simulator.stats().msgs_by_type.at("append") == 4);
}

TEST_CASE("a datagram hello may be repeated and is neither forwarded nor counted") {
  simulation_fixture fixture(example_scenario());
  fixture.hello_all();
  fixture.hello_all();
  CHECK(fixture.take_deliveries().empty());
  CHECK(fixture.simulator.stats().total_msgs == 0);
  CHECK(fixture.simulator.errors().empty());
}

TEST_CASE("lost messages are counted, and a broadcast is dropped independently per receiver") {
  auto config = example_scenario();
  config.drops = 0.5;
  simulation_fixture fixture(config);
  fixture.hello_all();
  for (int i = 0; i < 250; ++i)
    fixture.send_peer_message(0, "FFFF");
  const auto& stats = fixture.simulator.stats();
  CHECK(stats.total_msgs == 1000);
  CHECK(stats.lost_by_drops > 400);
  CHECK(stats.lost_by_drops < 600);
  const auto arrived = fixture.receivers();
  CHECK(arrived.size() == 1000 - stats.lost_by_drops);
  CHECK(std::count(arrived.begin(), arrived.end(), replica_id{1}) !=
        std::count(arrived.begin(), arrived.end(), replica_id{2}));
}

TEST_CASE("clients' messages are never lost") {
  auto config = example_scenario();
  config.drops = 1;
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.run_until(15s);
  const auto requests = fixture.take_deliveries();
  CHECK(requests.size() == 100);
  for (const auto& delivery : requests) {
    const auto request = read_request(delivery.bytes);
    fixture.send_raw(delivery.to.value, message(delivery.to, request.client, delivery.to, "ok",
                                                fmt::format(R"(,"MID":"{}")", request.mid)));
  }
  CHECK(fixture.simulator.stats().puts_ok == 100);
}

TEST_CASE("a replica counts as dead if a message is due before its hello") {
  simulation_fixture fixture(example_scenario());
  fixture.hello(0);
  fixture.send_peer_message(0, "0001");
  CHECK(fixture.take_deliveries().empty());
  CHECK(fixture.has_error({1}, replica_error::no_hello));
  CHECK(fixture.simulator.stats().deaths.size() == 1);
  CHECK_FALSE(fixture.simulator.is_alive({1}));
  fixture.hello(1);
  CHECK_FALSE(fixture.simulator.is_alive({1}));
  fixture.run_until(5s);
  CHECK(fixture.simulator.stats().deaths.size() <= 2);
}

TEST_CASE("delivering a client request also requires a hello") {
  auto config = example_scenario();
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.run_until(7s);
  CHECK(fixture.simulator.stats().deaths.size() == 5);
  CHECK(fixture.simulator.finished());
}

TEST_CASE("an exit counts as a failure unless the scenario killed the replica") {
  simulation_fixture fixture(with_events({{course::event_type::kill_leader, 1s}}));
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(6s);
  CHECK(fixture.victims() == std::vector<replica_id>{{2}});
  fixture.simulator.on_exit({2}, "exited", fixture.now);
  CHECK(fixture.simulator.stats().deaths.empty());
  fixture.simulator.on_exit({3}, "exited with status 3", fixture.now);
  CHECK(fixture.simulator.stats().deaths == std::vector<std::string>{"0003 exit: exited with status 3"});
  CHECK(fixture.has_error({3}, replica_error::exited));
}

TEST_CASE("messages from and to a killed replica are dropped") {
  simulation_fixture fixture(with_events({{course::event_type::kill_leader, 1s}}));
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(6s);
  fixture.take_deliveries();
  const auto before = fixture.simulator.stats().total_msgs;
  fixture.send_peer_message(2, "FFFF", {2});
  fixture.send_raw(2, "garbage");
  fixture.hello(2);
  CHECK(fixture.simulator.stats().total_msgs == before);
  CHECK(fixture.simulator.errors().empty());
  fixture.send_peer_message(0, "0002");
  fixture.send_peer_message(0, "FFFF");
  CHECK(fixture.receivers() == std::vector<replica_id>{{1}, {3}, {4}});
  CHECK(fixture.simulator.stats().total_msgs == before + 5);
  CHECK(fixture.simulator.stats().undeliverable == 2);
}

TEST_CASE("the presumed leader follows the latest leader hint") {
  simulation_fixture fixture(example_scenario());
  fixture.hello_all();
  CHECK(fixture.simulator.leader() == no_replica);
  fixture.send_peer_message(0, "0001", {2});
  CHECK(fixture.simulator.leader() == replica_id{2});
  fixture.send_peer_message(3, "0001", {4});
  CHECK(fixture.simulator.leader() == replica_id{4});
  fixture.send_peer_message(3, "0001", no_replica);
  CHECK(fixture.simulator.leader() == no_replica);
  CHECK(fixture.simulator.stats().leader_changes == 1);
}

TEST_CASE("only leader hints from the majority count during a partition") {
  simulation_fixture fixture(
      with_events({{course::event_type::part_easy, 1s}, {course::event_type::part_end, 2s}}));
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(6s);
  const auto inside = fixture.simulator.stats().events.at(0).targets;
  CHECK(std::count(inside.begin(), inside.end(), replica_id{2}) == 1);
  std::uint16_t outsider = 0;
  while (std::count(inside.begin(), inside.end(), replica_id{outsider}) > 0)
    ++outsider;
  fixture.send_peer_message(outsider, "0001", {outsider});
  CHECK(fixture.simulator.leader() == replica_id{2});
  fixture.send_peer_message(inside[0].value, "0001", inside[1]);
  CHECK(fixture.simulator.leader() == inside[1]);
  fixture.run_until(7s);
  fixture.send_peer_message(outsider, "0001", {outsider});
  CHECK(fixture.simulator.leader() == replica_id{outsider});
}

TEST_CASE("a partition separates replicas until it ends, while clients reach both sides") {
  auto config = with_events({{course::event_type::part_hard, 0s}, {course::event_type::part_end, 9s}});
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.run_until(5s);
  fixture.take_deliveries();
  const auto inside = fixture.simulator.stats().events.at(0).targets;
  REQUIRE(inside.size() == 3);
  fixture.send_peer_message(inside[0].value, "FFFF");
  CHECK(fixture.receivers() == std::vector<replica_id>{inside[1], inside[2]});
  CHECK(fixture.simulator.stats().lost_by_partition == 2);
  CHECK(fixture.simulator.stats().total_msgs == 4);
  fixture.run_until(13900ms);
  const auto targets = fixture.receivers();
  CHECK(std::set(targets.begin(), targets.end()).size() == 5);
  fixture.run_until(14s);
  fixture.take_deliveries();
  fixture.send_peer_message(inside[0].value, "FFFF");
  CHECK(fixture.take_deliveries().size() == 4);
}

/// The replicas that clients contact within a second of the event, if they all had 0002 as their leader hint.
static std::set<replica_id> targets_after(course::event_type type, replica_id leader) {
  auto config = with_events({{type, 5s}});
  config.requests = 1000;
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  for (duration elapsed = 5s; elapsed < 10s; elapsed += 10ms) {
    fixture.run_until(elapsed);
    for (const auto& delivery : fixture.take_deliveries()) {
      const auto request = read_request(delivery.bytes);
      fixture.send_raw(delivery.to.value, message(delivery.to, request.client, {2}, "ok",
                                                  fmt::format(R"(,"MID":"{}")", request.mid)));
    }
  }
  fixture.send_peer_message(0, "0001", leader);
  fixture.run_until(10s);
  fixture.actions.clear();
  fixture.run_until(11s);
  const auto targets = fixture.receivers();
  return {targets.begin(), targets.end()};
}

TEST_CASE(
    "clients forget the leader in a hard partition, in an easy one without a leader, and when it is killed") {
  CHECK(targets_after(course::event_type::part_easy, {2}) == std::set<replica_id>{{2}});
  CHECK(targets_after(course::event_type::kill_non_leader, {2}) == std::set<replica_id>{{2}});
  CHECK(targets_after(course::event_type::part_hard, {2}).size() == 5);
  CHECK(targets_after(course::event_type::part_easy, no_replica).size() == 5);
  // Clients drop their hint even if a different replica is killed.
  CHECK(targets_after(course::event_type::kill_leader, {4}) == std::set<replica_id>{{0}, {1}, {2}, {3}});
  CHECK(targets_after(course::event_type::kill_leader, no_replica) == std::set<replica_id>{{2}});
}

TEST_CASE("kill_leader clears the leader hint even if the leader is already dead") {
  auto config = with_events({{course::event_type::kill_leader, 1s}, {course::event_type::kill_leader, 2s}});
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(6s);
  fixture.send_peer_message(0, "0001", {2}); // a stale leader hint
  CHECK(fixture.simulator.leader() == replica_id{2});
  fixture.run_until(7s);
  CHECK(fixture.simulator.leader() == no_replica);
  CHECK(fixture.simulator.stats().events.at(1).targets.empty());
}

TEST_CASE("kill_leader is skipped without a live leader") {
  simulation_fixture fixture(with_events({{course::event_type::kill_leader, 1s},
                                          {course::event_type::kill_leader, 2s},
                                          {course::event_type::kill_leader, 3s}}));
  fixture.hello_all();
  fixture.run_until(6s);
  CHECK(fixture.victims().empty());
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(8s);
  CHECK(fixture.victims() == std::vector<replica_id>{{2}});
  const auto& events = fixture.simulator.stats().events;
  REQUIRE(events.size() == 3);
  CHECK(events[0].targets.empty());
  CHECK(events[0].time == 6s);
  CHECK(events[1].targets == std::vector<replica_id>{{2}});
  CHECK(events[2].targets.empty());
}

TEST_CASE("a request precedes an event that is due at the same time") {
  auto config = with_events({{course::event_type::kill_leader, 1s}});
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.send_peer_message(0, "0001", {2});
  fixture.run_until(5900ms);
  fixture.actions.clear();
  fixture.run_until(6s);
  REQUIRE(fixture.actions.size() == 2);
  CHECK(std::holds_alternative<deliver>(fixture.actions[0]));
  CHECK(std::holds_alternative<kill>(fixture.actions[1]));
}

TEST_CASE("the run stops when max_packets messages between replicas were sent") {
  auto config = example_scenario();
  config.max_packets = 10;
  simulation_fixture fixture(config);
  fixture.hello_all();
  fixture.send_peer_message(0, "0001");
  fixture.send_peer_message(1, "FFFF");
  fixture.send_peer_message(1, "FFFF");
  CHECK_FALSE(fixture.simulator.finished());
  fixture.send_peer_message(0, "0001");
  CHECK(fixture.simulator.finished());
  CHECK(fixture.simulator.stats().stopped_at_max_packets);
  CHECK(fixture.has_error({1}, replica_error::message_storm));
  fixture.run_until(6s);
  CHECK(fixture.simulator.stats().puts == 0);
}

TEST_CASE("an invalid message counts as incorrect and is attributed to its sender") {
  const auto check_rejected = [](const std::string& bytes, replica_error kind) {
    simulation_fixture fixture(example_scenario());
    fixture.hello_all();
    fixture.actions.clear();
    fixture.send_raw(1, bytes);
    CHECK(fixture.has_error({1}, kind));
    CHECK(fixture.take_deliveries().empty());
    CHECK(fixture.simulator.stats().total_msgs == 0);
    CHECK(fixture.simulator.stats().incorrect == 1);
  };
  check_rejected("nonsense", replica_error::invalid_message);
  check_rejected(message({1}, "C000", no_replica, "append"), replica_error::invalid_message);
  check_rejected(message({1}, "0077", no_replica, "append"), replica_error::unknown_destination);
}

TEST_CASE("a message with a wrong src or sent before hello is still forwarded") {
  simulation_fixture fixture(example_scenario());
  fixture.hello(1);
  fixture.hello(2);
  fixture.take_deliveries();
  fixture.send_raw(1, message({2}, "0002", no_replica, "x"));
  CHECK(fixture.has_error({1}, replica_error::wrong_source));
  fixture.send_raw(3, message({3}, "0001", no_replica, "x"));
  CHECK(fixture.receivers() == std::vector<replica_id>{{2}, {1}});
  CHECK(fixture.simulator.stats().total_msgs == 2);
  CHECK(fixture.simulator.stats().incorrect == 0);
}

TEST_CASE("an invalid leader hint is reported, and fails the run if an event uses it") {
  for (const auto type :
       {course::event_type::kill_leader, course::event_type::part_easy, course::event_type::part_hard}) {
    simulation_fixture fixture(with_events({{type, 1s}}));
    fixture.hello_all();
    fixture.send_peer_message(1, "0002", {0x77});
    CHECK(fixture.has_error({1}, replica_error::unknown_leader));
    CHECK(fixture.simulator.stats().incorrect == 0);
    fixture.run_until(6s);
    CHECK(fixture.simulator.stats().incorrect == (type == course::event_type::part_hard ? 0 : 1));
  }
}

// ---- Unix socket simulators

static course::scenario stream_scenario() {
  auto config = example_scenario();
  config.transport = json::transport_kind::stream;
  return config;
}

TEST_CASE("on a Unix socket, hello is a broadcast that marks unconnected replicas as dead") {
  simulation_fixture late(stream_scenario());
  late.simulator.on_connected({0});
  late.simulator.on_connected({1});
  late.hello(0);
  CHECK(late.receivers() == std::vector<replica_id>{{1}});
  CHECK(late.simulator.stats().total_msgs == 4);
  CHECK(late.simulator.stats().deaths.size() == 3);
  CHECK(late.has_error({4}, replica_error::no_connection));
  late.simulator.on_connected({4});
  CHECK_FALSE(late.simulator.is_alive({4}));

  simulation_fixture in_time(stream_scenario());
  in_time.connect_all();
  in_time.hello(0);
  CHECK(in_time.take_deliveries().size() == 4);
  CHECK(in_time.simulator.stats().deaths.empty());
}

TEST_CASE("on a Unix socket, client requests require a connection but no hello") {
  auto config = stream_scenario();
  config.mix = 0;
  simulation_fixture fixture(config);
  fixture.connect_all();
  fixture.run_until(6s);
  CHECK(fixture.take_deliveries().size() == 11);
  CHECK(fixture.simulator.stats().deaths.empty());
  simulation_fixture unconnected(config);
  unconnected.run_until(7s);
  CHECK(unconnected.simulator.stats().deaths.size() == 5);
}

TEST_CASE("a replica that stops reading is reported, and fails the run if the simulator would hang") {
  simulation_fixture fixture(stream_scenario());
  fixture.connect_all();
  fixture.simulator.on_send_blocked({2}, fixture.now);
  CHECK(fixture.has_error({2}, replica_error::not_reading));
  CHECK_FALSE(fixture.simulator.finished());
  fixture.simulator.on_hang({3}, replica_error::not_reading, "why", fixture.now);
  CHECK(fixture.simulator.finished());
  CHECK(fixture.simulator.stats().hangs == std::vector<std::string>{"0003 does not read: why"});
}

TEST_CASE("a replica that sends only hello is reported as silent") {
  simulation_fixture fixture(example_scenario());
  fixture.hello_all();
  fixture.send_peer_message(1, "0002");
  fixture.simulator.finish(start + 17s);
  CHECK_FALSE(fixture.has_error({1}, replica_error::silent));
  CHECK(fixture.has_error({2}, replica_error::silent));
}

TEST_CASE("the seed determines the course simulation") {
  const auto run = [](std::uint64_t seed) {
    auto config =
        with_events({{course::event_type::part_hard, 1s}, {course::event_type::kill_non_leader, 2s}});
    config.drops = 0.3;
    simulation_fixture fixture(config, seed);
    fixture.hello_all();
    std::string all;
    for (duration elapsed = 5s; elapsed < 15s; elapsed += 100ms) {
      fixture.send_peer_message(0, "FFFF", {0});
      fixture.run_until(elapsed);
      for (const auto& delivery : fixture.take_deliveries())
        all += to_string(delivery.to) + delivery.bytes;
    }
    for (const auto& event : fixture.simulator.stats().events)
      for (auto id : event.targets)
        all += to_string(id);
    return all;
  };
  CHECK(run(1) == run(1));
  CHECK(run(1) != run(2));
}

} // namespace troupe::test::simulation_test
