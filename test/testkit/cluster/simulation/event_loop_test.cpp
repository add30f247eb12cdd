#include "testkit/cluster/simulation/event_loop.hpp"

#include <doctest/doctest.h>

namespace troupe::test::event_loop_test {

using namespace std::chrono_literals;
using testkit::event_loop;

struct bare_loop {
  std::string calls;
  std::vector<std::string> violations;
  event_loop loop{{1, 1},
                  {.on_idle = [this] { calls += '.'; },
                   .report = [this](std::string text) { violations.push_back(std::move(text)); },
                   .stop_actors = [] {}}};

  void add(duration delay, char name) {
    loop.schedule_at(loop.now() + delay, [this, name] { calls += name; });
  }
};

TEST_CASE_FIXTURE(bare_loop, "event loop: events run by time, and simultaneous ones in one step, in order") {
  add(2s, 'c');
  add(1s, 'a');
  add(1s, 'b');
  add(-1s, 'p');
  CHECK(loop.next_event_time() == instant{1s});
  loop.run_until(instant{2500ms});
  CHECK(calls == "p.ab.");
  CHECK(loop.now() == instant{2500ms});
  CHECK(loop.next_event_time() == instant{3s});
}

TEST_CASE_FIXTURE(bare_loop, "event loop: a run ends at its condition, or else at its deadline") {
  add(1s, 'a');
  CHECK(loop.run_until([this] { return calls.contains('a'); }, instant{1h}));
  CHECK(loop.now() == instant{2s});
  CHECK_FALSE(loop.run_until([] { return false; }, instant{1h}));
  CHECK(loop.now() == instant{1h});
}

TEST_CASE_FIXTURE(bare_loop, "event loop: an exception ends the step, and the remaining events run later") {
  loop.schedule_at(loop.now(), [] { throw std::runtime_error("mine"); });
  add(0s, 'a');
  CHECK_THROWS_WITH(loop.step(), "mine");
  CHECK(calls == ".");
  loop.step();
  CHECK(calls == ".a.");
}

TEST_CASE_FIXTURE(bare_loop, "event loop: a hook cannot run it") {
  loop.call_hook(std::function([this] { loop.step(); }));
  add(1s, 'a');
  CHECK_THROWS_WITH(loop.step(), doctest::Contains("step: a hook or a state machine cannot call this"));
}

TEST_CASE_FIXTURE(bare_loop, "event loop: a timer that keeps firing at one instant is a livelock") {
  bool is_set = false;
  const auto set_timer = [&] {
    if (!std::exchange(is_set, true))
      loop.scheduler().set_timer(loop.now(), [&] { is_set = false; });
    return false;
  };
  loop.run_until([&] { return violations.empty() ? set_timer() : true; }, instant{2s});
  REQUIRE(violations.size() == 1);
  CHECK(violations.front().starts_with("no livelock"));
  CHECK(loop.next_event_time() == never);
}

} // namespace troupe::test::event_loop_test
