// The thread that runs an event loop while the loop's own thread is blocked.

#include "actors/net/actor_thread.hpp"

#include <boost/asio/post.hpp>
#include <doctest/doctest.h>

#include <future>
#include <semaphore>

namespace troupe::test::loop_deputy_test {

namespace {

/// A loop that makes a blocking call on request. The call lasts until `release`.
struct blocked_loop {
  std::atomic<bool> should_block = false;
  std::binary_semaphore has_blocked{0}, release{0}, has_returned{0};
  std::atomic<int> completed_calls = 0;
  troupe::net::actor_thread thread;

  blocked_loop() {
    thread.start([this](troupe::net::loop_deputy& deputy) {
      if (!should_block.exchange(false))
        return;
      deputy.run_blocking([this] {
        has_blocked.release();
        release.acquire();
      });
      ++completed_calls;
      has_returned.release();
    });
  }

  void block() {
    boost::asio::post(thread.io(), [this] { should_block = true; });
    has_blocked.acquire();
  }

  /// The thread that runs the loop's handlers; no thread if none does.
  std::thread::id running_thread() {
    const auto id = std::make_shared<std::promise<std::thread::id>>();
    auto result = id->get_future();
    boost::asio::post(thread.io(), [id] { id->set_value(std::this_thread::get_id()); });
    return result.wait_for(std::chrono::seconds(30)) == std::future_status::ready ? result.get()
                                                                                  : std::thread::id();
  }
};

} // namespace

TEST_CASE("loop deputy: the loop runs during a stalled call, and then returns to its own thread") {
  blocked_loop loop;
  const auto owner = loop.running_thread();
  for (int stall = 0; stall < 3; ++stall) {
    loop.block();
    const auto deputy = loop.running_thread();
    CHECK(deputy != std::thread::id());
    CHECK(deputy != owner);
    loop.release.release();
    loop.has_returned.acquire();
    CHECK(loop.running_thread() == owner);
  }
}

TEST_CASE("loop deputy: a loop can be stopped during a stalled call") {
  blocked_loop loop;
  loop.block();
  CHECK(loop.running_thread() != std::thread::id());
  const std::jthread releaser([&loop] {
    std::this_thread::sleep_for(4 * troupe::net::loop_deputy::takeover_timeout);
    loop.release.release();
  });
  loop.thread.stop();
  CHECK(loop.completed_calls == 1);
}

} // namespace troupe::test::loop_deputy_test
