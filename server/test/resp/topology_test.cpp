#include "server/test/resp/node_fixture.hpp"
#include "server/test/resp/redis_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::test::topologies {

using resp::service;
using resp::topology;

/// A follower on port 1. The leader has port 2, and the third node is loading.
struct follower : redis_fixture {
  explicit follower(topology shape, service port = service::data)
      : redis_fixture({.service = port, .topology = shape}) {
    status.endpoints = {{.id = {1},
                         .port = 1,
                         .peer_port = 11,
                         .applied_index = 7,
                         .condition = cluster::member_condition::online},
                        {.id = {2},
                         .host = "b",
                         .port = 2,
                         .is_leader = true,
                         .was_leader = true,
                         .condition = cluster::member_condition::online},
                        {.id = {3}, .host = "c", .port = 3, .condition = cluster::member_condition::loading}};
    report_status();
  }

  std::string call(const std::string& command) { return format_reply(send(command + "\r\n")); }
  /// Each pair is a command and a part of its formatted reply.
  void expect(std::initializer_list<std::pair<const char*, const char*>> expectations) {
    for (const auto& expectation : expectations) {
      const auto& [command, part] = expectation;
      const auto text = call(command);
      CAPTURE(text);
      CHECK_MESSAGE(text.find(part) != std::string::npos, std::string(expectation.second));
    }
  }
};

TEST_SUITE_BEGIN("redis: topologies");

TEST_CASE("standalone: a follower is a master without replicas") {
  follower(topology::standalone)
      .expect({{"ROLE", R"(["master" 7 []])"},
               {"HELLO", R"("mode" "standalone" "role" "master")"},
               {"INFO", "role:master"},
               {"INFO", "cluster_enabled:0"},
               {"CLUSTER SLOTS", "cluster support disabled"}});
  follower(topology::standalone, service::sentinel)
      .expect({{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", R"(["127.0.0.1" "1"])"},
               {"SENTINEL REPLICAS mymaster", "[]"}});
}

TEST_CASE("sentinel: a follower is a replica of the leader") {
  follower(topology::sentinel)
      .expect({{"ROLE", R"(["slave" "b" 2 "connected" 7])"},
               {"HELLO", R"("mode" "standalone" "role" "replica")"},
               {"INFO", "master_link_status:up"},
               {"CLUSTER SLOTS", "cluster support disabled"}});
  follower(topology::sentinel, service::sentinel)
      .expect({{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", R"(["b" "2"])"},
               {"SENTINEL REPLICAS mymaster", R"([["name" "127.0.0.1:1")"},
               {"ROLE", R"(["sentinel" ["mymaster"]])"},
               {"HELLO", R"("mode" "sentinel" "modules")"},
               {"INFO", "master0:name=mymaster,status=ok,address=b:2,slaves=1"}});
}

TEST_CASE("cluster: the leader has all slots") {
  follower(topology::cluster)
      .expect({{"ROLE", R"(["slave" "b" 2 "connected" 7])"},
               {"HELLO", R"("mode" "cluster" "role" "replica")"},
               {"INFO", "redis_mode:cluster"},
               {"INFO", "cluster_enabled:1"},
               {"CLUSTER SLOTS", R"([[0 16383 ["b" 2 )"},
               {"CLUSTER NODES", "127.0.0.1:1@11 myself,slave"},
               {"CLUSTER INFO", "cluster_known_nodes:2"},
               {"CLUSTER KEYSLOT 123456789", "12739"},
               {"CLUSTER KEYSLOT a{123456789}{b}", "12739"}});
}

TEST_CASE("during an election, the previous leader is reported as down") {
  follower data(topology::cluster), sentinel(topology::sentinel, service::sentinel);
  data.status.endpoints[1].is_leader = sentinel.status.endpoints[1].is_leader = false;
  data.expect({{"ROLE", R"("b" 2 "connect" )"},
               {"CLUSTER INFO", "cluster_state:fail"},
               {"CLUSTER NODES", "master,fail"}});
  sentinel.expect(
      {{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", R"(["b" "2"])"}, {"SENTINEL MASTERS", "s_down"}});
}

TEST_CASE("a node that has never known a leader reports a master that is down, not none") {
  follower data(topology::cluster), sentinel(topology::sentinel, service::sentinel);
  for (auto* const node : {&data, &sentinel}) {
    node->status.endpoints.resize(1);
    node->report_status();
  }
  data.expect({{"CLUSTER SLOTS", R"([[0 16383 ["127.0.0.1" 1 )"},
               {"CLUSTER SHARDS", R"("slots" [0 16383])"},
               {"CLUSTER NODES", "myself,master,fail - 0 0 0 connected 0-16383"},
               {"CLUSTER INFO", "cluster_state:fail"},
               {"CLUSTER INFO", "cluster_slots_assigned:16384"}});
  sentinel.expect({{"SENTINEL MASTERS", "s_down"},
                   {"INFO sentinel", "status=odown"},
                   {"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "IDONTKNOW"}});
}

TEST_CASE("only the discovery commands of Redis Cluster use an older status, and for at most 100 ms") {
  follower node(topology::cluster);
  auto& leader = node.status.endpoints[1];
  leader.condition = cluster::member_condition::unreachable;
  node.advance(std::chrono::milliseconds(100));
  node.expect({{"CLUSTER INFO", "cluster_state:ok"}});
  node.advance(std::chrono::milliseconds(1));
  node.expect({{"CLUSTER INFO", "cluster_state:fail"}});
  leader.condition = cluster::member_condition::online;
  node.expect({{"ROLE", "connected"}});
  leader.is_leader = leader.was_leader = false;
  CHECK(node.call("CLUSTER REPLICAS " + resp::cluster_node_id("", "0002")) ==
        "ERR The specified node is not a master");
}

TEST_CASE("CLUSTER NODES shows a new leader at once, without asking the router") {
  node_fixture node({.topology = topology::cluster});
  node.send(node.first, "ROLE"); // fetches a status
  node.on_requests = [](const resp::request_batch& batch) {
    for (const auto& request : batch.requests)
      CHECK_FALSE(std::holds_alternative<resp::status_request>(request));
  };
  for (const bool is_leader : {true, false, true}) {
    node.set_leader(is_leader);
    const auto nodes = node.send(node.first, "CLUSTER NODES");
    CHECK_MESSAGE(nodes.find(is_leader ? "myself,master" : "myself,slave") != std::string::npos, nodes);
  }
}

TEST_CASE("SENTINEL CKQUORUM and FAILOVER count only reachable voters") {
  follower node(topology::sentinel, service::sentinel);
  auto& members = node.status.members;
  members.resize(3);
  for (auto& member : members)
    member.role = resp::member_role::voter;
  members[0].is_leader = true;
  members[0].condition = cluster::member_condition::online;
  node.expect({{"SENTINEL CKQUORUM mymaster", "NOQUORUM 1"}, {"SENTINEL FAILOVER mymaster", "NOGOODSLAVE"}});
  members[2].condition = cluster::member_condition::online;
  node.expect({{"SENTINEL CKQUORUM mymaster", "OK 2 usable"}});
  node.send("SENTINEL FAILOVER mymaster\r\n");
  CHECK(node.submitted() == "request_transfer\n");
}

/// A follower in the `sentinel` topology.
struct sentinel_node : node_fixture {
  sentinel_node() : node_fixture({.topology = topology::sentinel}) {}
};

TEST_CASE_FIXTURE(sentinel_node,
                  "a change of role half-closes idle connections, and nothing runs afterwards") {
  send(second, "SUBSCRIBE news");
  set_leader(false);
  CHECK_FALSE(is_half_closed(first));
  set_leader(true);
  CHECK((is_half_closed(first) && is_half_closed(second)));
  CHECK(send(first, "INCR n") == "");
  CHECK_FALSE(is_closed(first));
  receive(first, "", true);
  CHECK(is_closed(first));

  const auto later = connect();
  CHECK(send(later, "GET n;PUBLISH news x") == "nil; 0");
  advance(std::chrono::minutes(1));
  CHECK(is_closed(second));
  CHECK_FALSE(is_half_closed(later));
  set_leader(false);
  CHECK(is_half_closed(later));
}

TEST_CASE_FIXTURE(sentinel_node, "a change of role lets a write, a pipeline and a transaction finish") {
  send(third, "MULTI;INCR c");
  hold();
  receive(second, "INCR b\r\nINC");
  send(first, "INCR a");
  set_leader(true);
  step();
  CHECK(in_flight() == "1: INCR a");
  CHECK_FALSE((is_half_closed(first) || is_half_closed(second) || is_half_closed(third)));
  receive(second, "R b\r\n");
  send(third, "EXEC");
  while (!in_flight().empty())
    step();
  CHECK(read(first) == "1");
  CHECK(read(second) == "1; 2");
  CHECK(read(third) == "[1]");
  CHECK((is_half_closed(first) && is_half_closed(second) && is_half_closed(third)));
}

TEST_CASE_FIXTURE(sentinel_node, "after a change of role, only a blocked reader stays for long") {
  send(first, "XREAD BLOCK 0 STREAMS q 0");
  hold();
  send(second, "INCR n");
  set_leader(true);
  advance(std::chrono::ceil<std::chrono::milliseconds>(resp::role_change_closer::max_busy_time));
  send(second, "INCR n");
  step();
  CHECK(in_flight() == "");
  CHECK(read(second) == "1");
  CHECK(is_half_closed(second));
  CHECK_FALSE(is_half_closed(first));
  apply_remote("XADD q 1 f x");
  while (!in_flight().empty())
    step();
  CHECK(read(first) == R"([["q" [["1-0" ["f" "x"]]]]])");
  CHECK(is_half_closed(first));
}

TEST_CASE("in the other topologies, a change of role closes nothing") {
  for (const auto shape : {topology::standalone, topology::cluster}) {
    node_fixture node({.topology = shape});
    for (const bool is_leader : {false, true, false})
      node.set_leader(is_leader);
    CHECK(node.send(node.first, "INCR n") == "1");
  }
}

TEST_SUITE_END();

} // namespace troupe::test::topologies
