#include "actors/network/event_loop.hpp"

#include <boost/asio/post.hpp>
#include <doctest/doctest.h>

TEST_CASE("busy actors do not starve I/O in the event loop") {
  troupe::actors::loop_system all(troupe::actors::time_source::real);
  troupe::net::event_loop loop(all.scheduler());
  const auto busy = all.system().spawn([] { return troupe::actors::takes<int>::behavior_type{[](int) {}}; });
  int turns = 0;
  int heard_after = 0;
  asio::post(loop.io(), [&] { heard_after = turns; });
  loop.run([&] {
    if (++turns < 100)
      caf::anon_send(busy, turns);
    else if (turns == 100)
      loop.stop();
    return troupe::never;
  });
  CHECK(heard_after > 0);
  CHECK(heard_after < 10);
}
