// End-to-end tests of the ways to start a node.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <fstream>

namespace troupe::test::bootstrap_test {
namespace {

/// Nodes 0 to 2 are listed, and node 3 is not.
struct listed_cluster {
  void start(std::size_t index) {
    nodes.at(index).initial_cluster =
        fmt::format("{},{},{}", nodes[0].list_entry("n0"), nodes[1].list_entry("n1", "localhost"),
                    nodes[2].list_entry("n2"));
    nodes.at(index).start({"--name", fmt::format("n{}", index)});
    REQUIRE(nodes.at(index).port() != 0);
  }
  void start_listed() {
    for (const std::size_t index : {2U, 0U, 1U})
      start(index);
    for (const std::size_t index : {2U, 0U, 1U})
      await_member(index, "founded cluster");
  }
  void wipe(std::size_t index) {
    nodes.at(index).kill();
    std::filesystem::remove_all(nodes.at(index).data_dir());
  }
  /// The node reopens its ports once it has an id.
  void await_member(std::size_t index, std::string_view how) {
    nodes.at(index).await_log(how);
    nodes.at(index).await_serving();
    await([&] { return call(index, "EXISTS key").starts_with(':'); });
  }
  std::string call(std::size_t index, std::string_view command) {
    return redis_client(nodes.at(index).port()).call(command);
  }

  std::array<server_process, 4> nodes;
};

} // namespace

TEST_CASE_FIXTURE(listed_cluster,
                  "initial cluster: no write is acknowledged until all members have started") {
  start(1);
  start(0);
  nodes[0].await_log("waiting for n2 at");
  CHECK(call(0, "SET key 1").starts_with("-CLUSTERDOWN This node is not a member of a cluster yet"));
  start(2);
  for (const std::size_t index : {0U, 1U, 2U})
    await_member(index, "founded cluster");
  CHECK(voters(nodes[0]) == 3);
  CHECK(call(0, "INCR key") == ":1");
  CHECK(call(2, "INCR key") == ":2");
}

TEST_CASE_FIXTURE(listed_cluster,
                  "initial cluster: nodes that lost their volumes never found another cluster") {
  start_listed();
  REQUIRE(call(0, "INCR key") == ":1");
  wipe(0);
  start(0);
  await_member(0, "with id 0004");
  CHECK(call(0, "INCR key") == ":2");
  wipe(0);
  wipe(1);
  start(0);
  start(1);
  nodes[0].await_log("there is no leader");
  CHECK(call(0, "INCR key").starts_with("-CLUSTERDOWN"));
}

TEST_CASE_FIXTURE(listed_cluster,
                  "initial cluster: an unlisted node joins, and stays out once it is removed") {
  start(3);
  start_listed();
  await_member(3, "joined cluster");
  REQUIRE(call(0, "TROUPE REMOVE n3") == "+OK");
  CHECK(nodes[3].wait() == "exited with status 70");
  start(3);
  nodes[3].await_log("was removed from the cluster. To add it again, start it with an empty data directory");
  wipe(3);
  start(3);
  await_member(3, "with id 0005");
}

TEST_CASE_FIXTURE(listed_cluster, "initial cluster: a restored node acknowledges no write alone") {
  server_process original;
  original.start();
  REQUIRE(redis_client(original.port()).call("INCR key") == ":1");
  REQUIRE(
      run_admin_command(fmt::format("backup {} {}", join_address(original), nodes[0].data_dir())).status ==
      0);
  restore_in_place(nodes[0]);
  const auto check_refused = [&](std::size_t index) {
    await([&] { return call(index, "INCR key").starts_with("-CLUSTERDOWN The nodes in --initial-cluster"); });
  };
  start(0);
  check_refused(0);
  nodes[0].kill();
  start(0);
  check_refused(0);
  start(1);
  await_member(1, "joined cluster");
  check_refused(0);
  check_refused(1);
  start(2);
  await([&] { return voters(nodes[0]) == 3; });
  CHECK(call(0, "INCR key") == ":2");
  await([&] { return !std::filesystem::exists(nodes[0].data_dir() + "/restored"); });
}

TEST_CASE_FIXTURE(listed_cluster,
                  "growing: a lone node accepts writes again once all others have started empty") {
  for (const std::size_t index : {0U, 2U}) { // as after installing the package on two machines
    nodes.at(index).start();
    CHECK(nodes.at(index).peer_port() == 0);
    REQUIRE(call(index, "INCR key") == ":1");
    CHECK(members(nodes.at(index)).at(0).find("  -  voter") != std::string::npos);
    nodes.at(index).kill();
    start(index);
  }
  start(1);
  nodes[1].await_log("grows once these have started with empty directories too: n2");
  for (const std::size_t index : {0U, 2U}) {
    CHECK(call(index, "INCR key").starts_with("-CLUSTERDOWN The nodes in --initial-cluster"));
    CHECK(call(index, "STRLEN key") == ":1");
  }
  wipe(2);
  start(2);
  await([&] { return voters(nodes[0]) == 3; });
  CHECK(call(0, "INCR key") == ":2");

  nodes[0].kill();
  const auto result = run_server_command("--port 0 --data " + nodes[0].data_dir(), "timeout 60");
  CHECK(result.status == 2);
  CHECK_MESSAGE(result.contains("several nodes: give --initial-cluster"), result.output);
}

TEST_CASE("starting: peer certificates without a list create no lone node") {
  const temp_directory home;
  const auto result = run_server_command(
      fmt::format("--port 0 --data {} --peer-certs {}", home / "data", home.path()), "timeout 60");
  CHECK_MESSAGE(result.contains("--peer-certs requires --initial-cluster"), result.output);
  CHECK_FALSE(std::filesystem::exists(home / "data"));
}

TEST_CASE("initial cluster: an invalid list is rejected") {
  const temp_directory directory;
  for (const auto& [list, error] : {std::pair("a", "expected NAME=HOST:PEERPORT"),
                                    {"a=http://h:1", "expected NAME=HOST:PEERPORT"},
                                    {"a=h:65536", "a port from 1 to 65535"},
                                    {"a=::1:1", "in brackets"},
                                    {"a=h:1,a=h:2", "lists a twice"},
                                    {"a=h:1,b=h:1", "lists h:1 twice"},
                                    {"a=h:1", "at least two nodes"}}) {
    const auto result =
        run_server_command(fmt::format("--data {} --initial-cluster {}", directory.path(), list));
    CHECK_MESSAGE(result.contains(error), result.output);
  }
}

} // namespace troupe::test::bootstrap_test
