#pragma once
// A course simulation with scripted replicas and a manual clock.

#include "test/testkit/course/message_support.hpp"
#include "testkit/course/simulation.hpp"

namespace troupe::test {

using namespace troupe::course;
using namespace std::chrono_literals;

inline course::scenario example_scenario() {
  course::scenario config;
  config.lifetime = 10s;
  config.start_wait = 5s;
  config.end_wait = 2s;
  config.replicas = 5;
  config.requests = 100;
  config.mix = 0.2;
  return config;
}

inline constexpr instant start{100s};

/// The test sends messages on behalf of five replicas.
struct simulation_fixture {
  explicit simulation_fixture(const course::scenario& config, std::uint64_t seed = 1)
      : simulator(config, seed, start) {}

  void hello(std::uint16_t id) { send_raw(id, message({id}, "FFFF", no_replica, "hello")); }
  void hello_all() {
    for (std::uint16_t id = 0; id < 5; ++id)
      hello(id);
  }
  void connect_all() {
    for (std::uint16_t id = 0; id < 5; ++id)
      simulator.on_connected({id});
  }
  void send_raw(std::uint16_t from, const std::string& bytes) {
    simulator.receive({from}, bytes, now, actions);
  }
  /// Sends a peer message. FFFF broadcasts it.
  void send_peer_message(std::uint16_t from, const std::string& to, replica_id leader = no_replica) {
    send_raw(from, message({from}, to, leader, "append"));
  }
  /// Advances the clock and runs everything that is due.
  void run_until(duration since_start) {
    now = start + since_start;
    while (simulator.advance(now, actions)) {
    }
  }
  std::vector<deliver> take_deliveries() {
    std::vector<deliver> result;
    for (const auto& item : actions)
      if (const auto* delivery = std::get_if<deliver>(&item))
        result.push_back(*delivery);
    actions.clear();
    return result;
  }
  std::vector<replica_id> receivers() {
    std::vector<replica_id> ids;
    for (const auto& delivery : take_deliveries())
      ids.push_back(delivery.to);
    return ids;
  }
  std::vector<replica_id> victims() const {
    std::vector<replica_id> ids;
    for (const auto& item : actions)
      if (const auto* kill_action = std::get_if<kill>(&item))
        ids.push_back(kill_action->victim);
    return ids;
  }
  bool has_error(replica_id replica, replica_error kind) const {
    return simulator.errors().count({replica, kind}) > 0;
  }

  simulation simulator;
  instant now = start;
  action_list actions;
};

inline course::scenario with_events(std::vector<course::event> events) {
  auto config = example_scenario();
  config.events = std::move(events);
  return config;
}

} // namespace troupe::test
