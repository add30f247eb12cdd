#include "actors/runtime/loop_scheduler.hpp"

#include <caf/event_based_actor.hpp>
#include <doctest/doctest.h>

#include <thread>
#include <vector>

namespace troupe::test::loop_scheduler_test {

namespace {

using number_actor = troupe::actors::actor_interface<int>;

number_actor spawn_recorder(troupe::actors::loop_system& runtime, std::vector<int>& received) {
  return runtime.system().spawn([&received] {
    return number_actor::behavior_type{[&received](int number) { received.push_back(number); }};
  });
}

} // namespace

TEST_CASE("an actor runs on its own scheduler when an actor on another thread sends to it") {
  using troupe::actors::time_source;
  std::vector<int> received;
  int wakeups = 0;
  troupe::actors::loop_system here(time_source::real);
  troupe::actors::loop_system there(time_source::real);
  const auto recorder = spawn_recorder(here, received);
  const auto relay = there.system().spawn([recorder](number_actor::pointer actor) {
    return number_actor::behavior_type{[=](int number) { actor->send(recorder, number); }};
  });
  here.scheduler().run_jobs();
  here.scheduler().enable_cross_thread_sends([&] { ++wakeups; });

  caf::anon_send(relay, 1);
  caf::anon_send(relay, 2);
  std::thread([&] { there.scheduler().run_jobs(); }).join();
  CHECK(received.empty());
  CHECK(wakeups == 1);
  here.scheduler().run_jobs();
  CHECK(received == std::vector{1, 2});
}

TEST_CASE("timers fire by deadline, and equal deadlines in the order in which they were set") {
  using namespace std::chrono_literals;
  std::vector<int> received;
  troupe::actors::loop_system runtime(troupe::actors::time_source::virtual_time);
  const auto recorder = spawn_recorder(runtime, received);
  runtime.system().spawn([recorder](caf::event_based_actor* actor) {
    actor->delayed_anon_send(recorder, 20ms, 1);
    actor->delayed_anon_send(recorder, 10ms, 2);
    actor->delayed_anon_send(recorder, 20ms, 3);
    actor->delayed_anon_send(recorder, 21ms, 4);
  });
  runtime.scheduler().run_until(troupe::actors::virtual_epoch + 20ms);
  CHECK(received == std::vector{2, 1, 3});
  CHECK(runtime.scheduler().next_timer() == troupe::actors::virtual_epoch + 21ms);
}

} // namespace troupe::test::loop_scheduler_test
