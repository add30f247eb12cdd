// Snapshot transfers between servers, in virtual time.

#include "server/sim/server_chaos.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::transfer_test {
namespace {

using namespace std::chrono_literals;

/// One follower is down, and has missed a snapshot of about 200 chunks. The round-trip time is 200 ms.
struct transfer_fixture : server_fixture {
  static constexpr std::size_t chunk_bytes = 2'000;
  static constexpr std::size_t data_bytes = 400'000;

  transfer_fixture() : server_fixture({.server = {.max_chunk_bytes = chunk_bytes}}) {
    run_for(3s);
    lagging = follower();
    crash(lagging);
    run_for(3s); // the leader keeps no entries for an unreachable follower
    for (int n = 0; n < 40; ++n)
      REQUIRE(put(std::to_string(n), std::string(data_bytes / 40, 'v')));
    for (const auto node : running_nodes())
      REQUIRE(call(node, "SAVE") == "+OK\r\n");
    run_for(2s);
    network().set_quality({.delay = 100ms});
    internals().on_message([this](replica_id, replica_id, const peer_message& message) {
      if (const auto* const chunk = std::get_if<snapshot_chunk>(&message))
        sent_bytes += chunk->data.size();
    });
  }
  ~transfer_fixture() override { internals().on_message(nullptr); }

  void start_until_half_is_sent() {
    start(lagging);
    REQUIRE(run_until([this] { return sent_bytes > data_bytes / 2; }, now() + 10s));
  }
  bool catches_up_within(duration limit) {
    const auto commit = core(elect()).commit_index();
    return run_until([&] { return running(lagging) && state(lagging).applied() >= commit; }, now() + limit);
  }

  replica_id lagging;
  std::size_t sent_bytes = 0; ///< before compression
};

} // namespace

TEST_CASE_FIXTURE(transfer_fixture, "transfer: a snapshot needs few round trips, and travels compressed") {
  network().set_quality({.delay = 100ms, .bandwidth = data_bytes / 10}); // ten seconds without compression
  start(lagging);
  CHECK(catches_up_within(5s));
  CHECK(sent_bytes > data_bytes);
  CHECK(sent_bytes < data_bytes * 11 / 10);
}

TEST_CASE_FIXTURE(transfer_fixture, "transfer: a snapshot arrives despite a fault in its middle") {
  start_until_half_is_sent();
  SUBCASE("the connections are reset") { reset_peer_connections(lagging); }
  SUBCASE("the leader changes") {
    const auto old_leader = elect();
    for (const auto node : followers())
      if (node != lagging)
        transfer_leadership(old_leader, node);
    REQUIRE(run_until([&] { return !core(old_leader).as_leader(); }, now() + 2s));
  }
  SUBCASE("the follower restarts") {
    crash(lagging);
    start(lagging);
  }
  CHECK(catches_up_within(10s));
  CHECK(sent_bytes < 2 * data_bytes);
  CHECK(call(lagging, "STRLEN 39") == ":10000\r\n");
}

TEST_CASE("transfer: chaos runs have several chunks in flight") {
  std::size_t unanswered = 0;
  bool has_window = false;
  instant last_sent;
  // Heartbeats, and chunks for followers that do not respond, are far apart.
  const auto on_event = [&](instant at, const std::string& line) {
    if (line.find("snapshot_reply") != std::string::npos || at > last_sent + 1ms)
      unanswered = 0;
    if (line.find("sent: snapshot_chunk") == std::string::npos)
      return;
    last_sent = at;
    has_window = has_window || ++unanswered > 4; // a leader has at most four followers
  };
  for (std::uint64_t seed = 1; seed <= 200 && !has_window; ++seed) {
    unanswered = 0;
    testkit::chaos::run_schedule(testkit::chaos::generate_server_schedule(seed), on_event);
  }
  CHECK(has_window);
}

} // namespace troupe::test::transfer_test
