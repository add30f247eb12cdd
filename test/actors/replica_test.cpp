// One complete replica, in virtual time. test/testkit/cluster/replica_test.cpp tests several together.

#include "actors/disk/memory_storage.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "protocol/base64.hpp"
#include "test/support/actor_fixture.hpp"
#include "test/support/json_setup.hpp"
#include "test/support/states.hpp"

#include <doctest/doctest.h>

namespace troupe::test::replica_test {

namespace {

/// The replica 0000. The test must not make it stop.
struct lone_replica {
  explicit lone_replica(const std::vector<std::string>& peers) : endpoint("0000", peers, transport) {
    scheduler.run_jobs();
  }
  void run_for(duration span) { scheduler.run_until(scheduler.now() + span); }
  /// Returns what the replica sends in response.
  std::vector<std::string> receive(const std::string& message) {
    transport.sent.clear();
    replica.receive(message);
    scheduler.run_jobs();
    return transport.sent;
  }

  actors::memory_storage disk;
  recording_transport transport;
  json_setup endpoint;
  actors::loop_scheduler scheduler{actors::time_source::virtual_time};
  actors::replica replica{scheduler,
                          endpoint.setup(disk, {[](actors::log_level, const std::string&) {},
                                                [](const std::string& reason) { FAIL_CHECK(reason); }})};
};

} // namespace

TEST_CASE("replica: sends hello first, and nothing else for a second") {
  lone_replica node(std::vector<std::string>{"0001", "0002"});
  REQUIRE(node.transport.sent.size() == 1);
  CHECK(field_of(node.transport.sent[0], "type") == "hello");
  node.run_for(990ms);
  CHECK(node.transport.sent.size() == 1);
}

TEST_CASE("replica: shuts down safely with non-empty mailboxes") {
  for (int jobs = 0; jobs < 12; ++jobs) {
    lone_replica node({});
    for (int i = 0; i < 3; ++i) {
      node.replica.receive(put_message("0000", std::to_string(i), "k", "v"));
      node.replica.receive(get_message("0000", fmt::format("g{}", i), "k"));
    }
    for (int i = 0; i < jobs; ++i)
      node.scheduler.run_one();
  }
}

TEST_CASE("replica: a single replica elects itself") {
  lone_replica node({});
  node.run_for(3s);
  CHECK(field_of(node.receive(put_message("0000", "1", "k", "v")).at(0), "type") == "ok");
  CHECK(field_of(node.receive(get_message("0000", "2", "k")).at(0), "value") == "v");
}

TEST_CASE("replica: rejects a malformed snapshot and accepts the next one") {
  const auto chunk = [](int sequence, std::string_view data) {
    return fmt::format(R"({{"src":"0001","dst":"0000","leader":"0001","type":"snapshot_chunk","term":3,)"
                       R"("sequence":{},"last_index":5,"last_term":2,"voters":["0000","0001"],"learners":[],)"
                       R"("offset":0,"data":"{}","done":true}})",
                       sequence, to_base64(data));
  };
  lone_replica node(std::vector<std::string>{"0001"});
  CHECK(node.receive(chunk(1, "no state")).empty()); // nothing is acknowledged
  CHECK(node.receive(chunk(2, snapshot_after({{{"00F1", "1"}, {"SET", "k", "\xFF"}}}))).size() == 1);
}

} // namespace troupe::test::replica_test
