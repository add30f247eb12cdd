// Streams that share a state machine, which executes their writes in order.

#include "actors/node/process/stream_window.hpp"

#include <doctest/doctest.h>

namespace troupe::test::stream_window_test {

using namespace std::chrono_literals;

namespace {

struct measured {
  duration longest_wait{0};
  double utilization = 0; ///< of the state machine
};

measured run_streams(std::size_t streams, duration timeout, duration cost, duration round_trip) {
  struct write {
    std::size_t stream, pending;
    duration sent_at, answered_at;
  };
  std::vector windows(streams, actors::stream_window(timeout));
  std::vector<std::size_t> pending(streams);
  std::deque<write> writes;
  duration now{0}, busy_until{0};
  const auto fill = [&](std::size_t stream) {
    while (pending[stream] < windows[stream].limit()) {
      busy_until = std::max(busy_until, now + round_trip) + cost;
      writes.push_back({stream, ++pending[stream], now, busy_until});
    }
  };
  for (std::size_t stream = 0; stream < streams; ++stream)
    fill(stream);
  measured result;
  constexpr int count = 20'000;
  for (int answered = 0; answered < count; ++answered) {
    const auto first = writes.front();
    writes.pop_front();
    now = first.answered_at;
    result.longest_wait = std::max(result.longest_wait, now - first.sent_at);
    --pending[first.stream];
    windows[first.stream].on_answer(first.pending, now - first.sent_at);
    fill(first.stream);
  }
  result.utilization = in_seconds(count * cost) / in_seconds(now);
  return result;
}

} // namespace

TEST_CASE(
    "stream window: streams keep the state machine busy, and queue for at most a quarter of the timeout") {
  for (const duration timeout : {1s, 10s, 600s})
    for (const std::size_t streams : {1U, 2U, 10U, 30U})
      for (const duration cost : {1ms, 15ms})
        for (const duration round_trip : {1ms, 150ms}) {
          INFO(streams, " streams; seconds: ", in_seconds(timeout), " ", in_seconds(cost), " ",
               in_seconds(round_trip));
          const auto [longest_wait, utilization] = run_streams(streams, timeout, cost, round_trip);
          const auto with_one_write_each = static_cast<int>(streams) * cost + round_trip;
          CHECK(longest_wait <= with_one_write_each + timeout / 4);
          CHECK(utilization >= 0.8);
        }
}

TEST_CASE("stream window: writes that each take most of the timeout are sent one at a time") {
  CHECK(run_streams(1, 1s, 600ms, 1ms).longest_wait == 601ms);
}

} // namespace troupe::test::stream_window_test
