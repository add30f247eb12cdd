#include "actors/runtime/event_loop.hpp"

#include <boost/asio/post.hpp>
#include <doctest/doctest.h>

#include <thread>

TEST_CASE("busy actors do not starve I/O in the event loop") {
  troupe::actors::loop_system runtime(troupe::actors::time_source::real);
  troupe::actors::event_loop loop(runtime.scheduler());
  const auto busy =
      runtime.system().spawn([] { return troupe::actors::actor_interface<int>::behavior_type{[](int) {}}; });
  int iterations = 0;
  int polled_at = 0;
  boost::asio::post(loop.io(), [&] { polled_at = iterations; });
  loop.run([&] {
    if (++iterations < 100)
      caf::anon_send(busy, iterations);
    else if (iterations == 100)
      loop.stop();
    return troupe::never;
  });
  CHECK(polled_at > 0);
  CHECK(polled_at < 10);
}

TEST_CASE("slow I/O handlers do not starve the actors in the event loop") {
  constexpr int total = 100;
  troupe::actors::loop_system runtime(troupe::actors::time_source::real);
  troupe::actors::event_loop loop(runtime.scheduler());
  int handled = 0;
  int longest_batch = 0;
  for (int n = 0; n < total; ++n)
    boost::asio::post(loop.io(), [&] {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      if (++handled == total)
        loop.stop();
    });
  loop.run([&, seen = 0]() mutable {
    longest_batch = std::max(longest_batch, handled - std::exchange(seen, handled));
    return troupe::never;
  });
  CHECK(longest_batch < 10);
}

TEST_CASE("actors that keep each other busy do not starve I/O in the event loop") {
  using counter = troupe::actors::actor_interface<int>;
  constexpr int total = 10'000;
  troupe::actors::loop_system runtime(troupe::actors::time_source::real);
  troupe::actors::event_loop loop(runtime.scheduler());
  int handled = 0;
  int polled_at = 0;
  const auto busy = runtime.system().spawn([&](counter::pointer actor) {
    return counter::behavior_type{
        [&, actor](int) { ++handled < total ? actor->send(actor, 0) : loop.stop(); }};
  });
  caf::anon_send(busy, 0);
  boost::asio::post(loop.io(), [&] { polled_at = handled; });
  loop.run();
  CHECK(polled_at < total / 10);
}
