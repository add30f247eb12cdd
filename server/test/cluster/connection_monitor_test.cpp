#include "protocol/cluster/connection_monitor.hpp"

#include <doctest/doctest.h>

namespace troupe::test::connection_monitor_test {

using namespace std::chrono_literals;

/// The monitors at both ends of a pair of connections.
struct link_ends {
  link_ends() {
    for (auto* const end : {&sender, &receiver}) {
      end->on_connected();
      end->on_accepted();
    }
  }
  /// Delivers a piece of one frame each second. Returns the seconds until the connection is replaced, or 0.
  int run(int seconds, std::size_t piece_bytes = 0) {
    for (int second = 0; second < seconds; ++second) {
      now = now + 1s;
      const auto result = receiver.on_read(piece_bytes, partial_bytes += piece_bytes, now);
      arrivals += result.is_progress ? 1 : 0;
      reports += result.reply && sender.on_receipt(*result.reply, now) ? 1 : 0;
      if (is_leader)
        sender.on_raft_message(append_request{});
      if (sender.check_silence(now, 4s))
        return second;
    }
    return 0;
  }

  cluster::connection_monitor sender, receiver;
  instant now{10s};
  std::size_t partial_bytes = 0;
  bool is_leader = true; ///< the sender
  int arrivals = 0, reports = 0;
};

TEST_CASE_FIXTURE(link_ends,
                  "connection monitor: both ends see a slow frame advance, and the sender sees it stop") {
  sender.on_queued(15'000'000);
  CHECK(run(100, 100'000) == 0);
  CHECK(run(100) == 3);
  CHECK(arrivals == 100);
  CHECK(reports == 100);
}

TEST_CASE_FIXTURE(link_ends, "connection monitor: a trickle keeps its connection, but is no progress") {
  sender.on_queued(15'000'000);
  CHECK(run(100, 100) == 0);
  CHECK(arrivals + reports == 0);
}

TEST_CASE_FIXTURE(link_ends,
                  "connection monitor: a node that does not lead gives up an endless frame, with backoff") {
  sender.on_queued(40'000'000);
  CHECK(run(100, 20'000) == 0);
  is_leader = false;
  for (const int seconds : {3, 64, 128, 256, 512}) {
    CHECK(run(1'000, 20'000) == seconds);
    sender.on_connected();
    receiver.on_accepted();
    sender.on_queued(40'000'000);
  }
}

TEST_CASE_FIXTURE(link_ends, "connection monitor: a link that keeps up reports no progress") {
  sender.on_queued(1'000'000);
  const auto result = receiver.on_read(1'000'000, 0, now);
  CHECK_FALSE(result.is_progress);
  CHECK_FALSE(sender.on_receipt(result.reply.value(), now));
  CHECK_FALSE(receiver.on_read(50, 0, now + 5s).reply);
}

TEST_CASE_FIXTURE(
    link_ends,
    "connection monitor: a node reports heartbeats while its responses wait behind its own frame") {
  sender.on_queued(15'000'000);
  run(1, 100'000);
  receiver.on_queued(100);
  CHECK(receiver.on_receipt(sender.on_read(50, 0, now + 250ms).reply.value(), now + 250ms));
  CHECK_FALSE(sender.on_read(50, 0, now + 2s).reply);
}

TEST_CASE_FIXTURE(link_ends, "connection monitor: a repeated or impossible receipt is no progress") {
  sender.on_queued(1'000'000);
  CHECK(sender.on_receipt({100'000, true}, now));
  CHECK_FALSE(sender.on_receipt({100'000, true}, now));
  CHECK_FALSE(sender.on_receipt({UINT64_MAX, true}, now));
}

TEST_CASE_FIXTURE(link_ends,
                  "connection monitor: silent connections are replaced with backoff, until one has worked") {
  for (const int seconds : {4, 8, 16, 32, 32}) {
    CHECK(run(100) == seconds);
    sender.on_connected();
  }
  for (int n = 0; n < 5; ++n) {
    CHECK(run(1) == 0);
    sender.on_echo();
  }
  CHECK(run(100) == 4);
}

TEST_CASE_FIXTURE(link_ends, "connection monitor: a pause of this node is not the peer's silence") {
  run(1);
  for (int queued_checks = 0; queued_checks < 60; ++queued_checks)
    CHECK_FALSE(sender.check_silence(now + 60s, 4s));
}

} // namespace troupe::test::connection_monitor_test
