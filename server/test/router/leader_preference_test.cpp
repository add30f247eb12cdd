// How `preferred-leaders` treats a shutdown, which simulated servers do not announce.

#include "server/test/router/router_fixture.hpp"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

namespace troupe::test::leader_preference_test {

using namespace std::chrono_literals;

namespace {

/// The local node leads, and the remote one is preferred. Transfers do not move the leader.
struct preference_fixture : router_fixture {
  preference_fixture() : router_fixture({.loses_reports = true}) {
    start();
    set_leader(true);
    const cluster::setting list{"preferred-leaders", local().state().cluster().find(remote_id)->name};
    REQUIRE(run_remote(cluster::by_node(cluster::change_settings{{list}})) == "OK");
  }

  /// Lets time pass, in which the remote node reports that it has caught up.
  void report_for(std::chrono::seconds time, bool is_draining = false) {
    for (; time > 0s; time -= 1s) {
      cluster::status_report report;
      report.applied = report.stored = local().state().applied();
      report.heard_peers.value = {local_id};
      report.is_draining.value = is_draining;
      deliver(cluster::notice_received{remote_id, "127.0.0.2:17", report});
      advance(1s);
    }
  }
  int transfers() const {
    int count = 0;
    for (const auto& line : log_lines)
      count += line.starts_with("transferring leadership to the preferred leader") ? 1 : 0;
    return count;
  }

  static constexpr replica_id local_id{1}, remote_id{2};
};

} // namespace

TEST_CASE("preferred leader: a leader that shuts down proposes no transfer") {
  for (const bool is_shutting_down : {false, true}) {
    preference_fixture nodes;
    nodes.deliver(router::client_stats{.is_shutting_down = is_shutting_down});
    nodes.report_for(20s);
    CHECK(nodes.transfers() == (is_shutting_down ? 0 : 1));
  }
}

TEST_CASE_FIXTURE(preference_fixture, "preferred leader: its shutdown resets its backoff once") {
  report_for(150s);
  CHECK(transfers() == 3);
  report_for(1s, true);
  report_for(150s);
  CHECK(transfers() == 6);
}

} // namespace troupe::test::leader_preference_test
