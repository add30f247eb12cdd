#pragma once
// A single-threaded loop that runs actors, their timers and Asio handlers (sockets, signals, posted work).

#include "actors/network/asio.hpp"
#include "actors/runtime/loop.hpp"

#include <boost/asio/io_context.hpp>

#include <atomic>
#include <functional>

namespace troupe::net {

class event_loop {
 public:
  /// @param max_events  I/O events to handle before the actors run again; each extra poll costs a system call
  explicit event_loop(actors::loop& actors, std::size_t most_at_once = 1'000)
      : actors_(actors), most_at_once_(most_at_once) {}
  /// Clears the wake-up callback, because the actors outlive the loop.
  ~event_loop() {
    actors_.let_others_send([] {});
  }
  event_loop(const event_loop&) = delete;
  event_loop& operator=(const event_loop&) = delete;

  asio::io_context& io() { return io_; }

  /// Runs in the calling thread until `stop`. Meanwhile other threads may send messages to the actors.
  /// @param before_sleep  called when all actors are idle; returns the deadline for its next call
  void run(const std::function<instant()>& after_turn = [] { return never; });
  /// Thread-safe. Call at most once.
  void stop();

 private:
  void wait(instant until);

  actors::loop& actors_;
  std::size_t most_at_once_;
  asio::io_context io_{1};
  std::atomic<bool> stopped_{false};
};

} // namespace troupe::net
