// When a follower sends a large write again, and when it gives up (server/docs/design/links.md).

#include "server/test/router/router_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <functional>

namespace troupe::test::router_slow_link_test {

using namespace std::chrono_literals;

constexpr std::size_t large_value_bytes = 100'000;

/// The local node follows, and its writes do not reach the leader.
struct stuck_origin : router_fixture {
  explicit stuck_origin(const router_setup& setup = {}) : router_fixture(setup) {
    start();
    hold();
  }
  void set(std::size_t bytes) {
    const cluster::run_command write{to_command("SET k " + std::string(bytes, 'v'))};
    deliver(resp::request_batch{{}, {cluster::store_request{{1, ++last_ticket}, 0, write}}});
  }
  void on_local_effects(router::effects& effects) override {
    if (effects.responses)
      for (const auto& response : effects.responses->responses)
        if (const auto* const reply = std::get_if<resp::store_reply>(&response))
          replies.push_back(reply->bytes);
  }
  /// Returns the whole seconds until the only reply, which must be a timeout.
  std::int64_t seconds_to_timeout(const std::function<void()>& twice_per_second) {
    const auto began_at = now();
    for (; replies.empty() && now() < began_at + 40s; advance(500ms))
      twice_per_second();
    REQUIRE(replies.size() == 1);
    CHECK(std::exchange(replies, {}).front().starts_with("-TIMEOUT"));
    return (now() - began_at) / 1s;
  }
  /// Lets a second pass, and returns whether the writes were sent again. Nothing reaches the leader.
  bool retransmits() {
    step_local(router::next_step{now()}, 1s);
    bool has_sent = false;
    for (const auto& sent : step_local(router::tick{now()}).to_peers)
      has_sent |= std::holds_alternative<cluster::forward_request>(sent.message);
    return has_sent;
  }
  void answer_probe(instant sent_at) {
    step_local(cluster::from_peer{{2}, cluster::clock_response{sent_at, {unix_time().count()}}});
  }

  std::uint64_t last_ticket = 0;
  std::vector<std::string> replies;
};

TEST_CASE_FIXTURE(stuck_origin, "slow link: a large write is sent again only after two round trips") {
  set(large_value_bytes);
  const auto sent_at = now();
  for (int n = 0; n < 4; ++n) {
    CHECK_FALSE(retransmits());
    answer_probe(n < 2 ? sent_at : now()); // the first two left before the write
  }
  CHECK(retransmits());
  CHECK_FALSE(retransmits());
}

TEST_CASE_FIXTURE(stuck_origin,
                  "slow link: progress postpones the timeout of a large write, within a limit") {
  const auto progress_with = [this](std::uint16_t peer) {
    return [this, peer] { deliver(raft::link_progress{{peer}, raft::progress_kind::reported}); };
  };
  set(large_value_bytes);
  CHECK(seconds_to_timeout(progress_with(2)) == 30);
  set(1);
  CHECK(seconds_to_timeout(progress_with(2)) == 5);
  step_all();
  set(large_value_bytes);
  CHECK(seconds_to_timeout(progress_with(3)) == 5);
}

TEST_CASE_FIXTURE(stuck_origin, "slow link: a write that outlives its leaders fails once, and is dropped") {
  set(large_value_bytes);
  CHECK(seconds_to_timeout([this] { set_leader(false); }) == 5);
  set_leader(false);
  step_all();
  CHECK(apply_remote("EXISTS k") == "0");
  set(1);
  step_all();
  CHECK(replies == std::vector<std::string>{"+OK\r\n"});
}

TEST_CASE("slow link: a node that the leader does not hear times out, although it applies entries") {
  stuck_origin node({.loses_reports = true});
  node.set(1);
  CHECK(node.seconds_to_timeout([&] {
    node.deliver(cluster::notice_received{{2}, "127.0.0.2:17", cluster::status_report{}});
    node.apply_remote("INCR other");
  }) == 5);
}

} // namespace troupe::test::router_slow_link_test
