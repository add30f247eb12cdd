// Readiness and status while a link between two followers is broken (server/docs/design/membership.md).

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::links_test {
namespace {

using namespace std::chrono_literals;

struct links_fixture : server_fixture {
  links_fixture() {
    run_for(5s);
    head = elect();
    first = followers().at(0);
    second = followers().at(1);
    REQUIRE(is_ready(first));
  }
  bool shows(replica_id node, const std::string& text) {
    return call(node, "INFO raft").find(text) != std::string::npos;
  }
  bool is_ready(replica_id node) { return shows(node, "raft_unready_reason:\r\n"); }
  void restart_first() {
    crash(first);
    start(first);
    run_for(10s);
  }

  replica_id head, first, second;
};

} // namespace

TEST_CASE_FIXTURE(links_fixture, "links: a started node is not ready without a link that the leader has") {
  SUBCASE("it cannot send") { network().cut_one_way(first, second); }
  SUBCASE("it cannot receive") { network().cut_one_way(second, first); }
  run_for(5s); // until the reports no longer show the link of the earlier process
  restart_first();
  CHECK(shows(first, "raft_unready_reason:the node cannot yet exchange messages with every voter"));
  CHECK(is_ready(second));
  heal();
  run_for(3s);
  CHECK(is_ready(first));
}

TEST_CASE_FIXTURE(links_fixture, "links: a started node does not wait for a voter that is down") {
  crash(second);
  restart_first();
  CHECK(is_ready(first));
}

TEST_CASE_FIXTURE(links_fixture, "links: a broken link is shown by the leader, and makes no node unready") {
  CHECK_FALSE(shows(head, "raft_broken_link"));
  network().cut_one_way(first, second);
  run_for(10s);
  CHECK(shows(head, "raft_broken_link0:" + name_of(first) + " -> " + name_of(second) + "\r\n"));
  CHECK_FALSE(shows(head, "raft_broken_link1"));
  for (const auto node : ids())
    CHECK(is_ready(node));
  heal();
  run_for(4s);
  CHECK_FALSE(shows(head, "raft_broken_link"));
}

TEST_CASE_FIXTURE(links_fixture, "links: a node that stops and starts is never reported as a broken link") {
  power_off(first);
  for (int step = 0; step < 60; ++step) {
    if (step == 30)
      start(first);
    run_for(250ms);
    CHECK_FALSE(shows(head, "raft_broken_link"));
  }
}

} // namespace troupe::test::links_test
