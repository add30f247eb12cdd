#pragma once

#include "actors/net/loop_deputy.hpp"
#include "actors/runtime/event_loop.hpp"

#include <latch>
#include <memory>
#include <thread>

namespace troupe::net {

/// Actors with an event loop on a thread of its own. The actors and sockets are set up on the
/// calling thread before `start`, and torn down there after `stop`.
class actor_thread {
 public:
  /// The arguments are those of `event_loop`.
  explicit actor_thread(std::size_t max_events = 1'000,
                        actors::wake_mode mode = actors::wake_mode::descriptor)
      : loop_(actors_, max_events, mode) {}
  ~actor_thread() { stop(); }
  actor_thread(const actor_thread&) = delete;
  actor_thread& operator=(const actor_thread&) = delete;

  actors::loop_scheduler& actors() { return actors_; }
  asio::io_context& io() { return loop_.io(); }
  bool is_this_thread() const { return thread_.get_id() == std::this_thread::get_id(); }
  /// Makes the thread call `before_sleep` soon. Thread-safe.
  void wake() { loop_.wake(); }

  /// See `event_loop::on_exception`. Call it before `start`.
  void on_exception(std::function<void(const std::string&)> report) { loop_.on_exception(std::move(report)); }

  /// Returns once the thread has taken over.
  /// @param before_sleep  called on that thread whenever the actors are idle
  /// @throws std::system_error if no thread can be created
  void start(std::function<void(loop_deputy&)> before_sleep) {
    thread_ = std::thread(
        [this, before_sleep = std::move(before_sleep), deputy = std::make_unique<loop_deputy>(loop_)] {
          loop_.bind_to_this_thread();
          started_.count_down();
          loop_.run([&] {
            before_sleep(*deputy);
            return never;
          });
        });
    started_.wait();
  }

  void stop() {
    if (!thread_.joinable())
      return;
    loop_.stop();
    thread_.join();
    loop_.bind_to_this_thread();
  }

 private:
  actors::loop_scheduler actors_{actors::time_source::real};
  actors::event_loop loop_;
  std::latch started_{1};
  std::thread thread_;
};

} // namespace troupe::net
