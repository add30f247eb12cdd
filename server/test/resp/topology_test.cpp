#include "server/test/resp/redis_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::test::topologies {

using redis::service;
using redis::topology;

/// A follower on port 1. The leader has port 2, and the third node is loading.
struct follower : redis_fixture {
  explicit follower(topology shape, service port = service::data)
      : redis_fixture({.service = port, .topology = shape}) {
    status.endpoints = {
        {.id = "1", .port = 1, .peer_port = 11, .applied_index = 7, .is_online = true},
        {.id = "2", .host = "b", .port = 2, .is_leader = true, .was_leader = true, .is_online = true},
        {.id = "3", .host = "c", .port = 3, .is_online = true, .is_loading = true}};
    report_status();
  }

  std::string call(const std::string& command) { return format_reply(send(command + "\r\n")); }
  /// Each pair is a command and a part of its formatted reply.
  void expect(std::initializer_list<std::pair<const char*, const char*>> expectations) {
    for (const auto& [command, part] : expectations) {
      const auto text = call(command);
      CAPTURE(text);
      CHECK_MESSAGE(text.find(part) != std::string::npos, std::string(part));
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

TEST_CASE("SENTINEL CKQUORUM and FAILOVER count only reachable voters") {
  follower node(topology::sentinel, service::sentinel);
  auto& members = node.status.members;
  members.resize(3);
  for (auto& member : members)
    member.role = "voter";
  members[0].is_leader = members[0].is_reachable = true;
  node.expect({{"SENTINEL CKQUORUM mymaster", "NOQUORUM 1"}, {"SENTINEL FAILOVER mymaster", "NOGOODSLAVE"}});
  members[2].is_reachable = true;
  node.expect({{"SENTINEL CKQUORUM mymaster", "OK 2 usable"}});
  node.send("SENTINEL FAILOVER mymaster\r\n");
  CHECK(node.submitted() == "request_transfer\n");
}

TEST_SUITE_END();

} // namespace troupe::test::topologies
