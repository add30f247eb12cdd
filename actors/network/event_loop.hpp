#pragma once
// One thread that runs actors, and waits for their timers and for whatever Asio waits for: sockets, signals,
// other threads.

#include "actors/network/asio.hpp"
#include "actors/runtime/loop.hpp"

#include <boost/asio/io_context.hpp>

#include <atomic>
#include <functional>

namespace troupe::net {

class event_loop {
 public:
  /// @param most_at_once  how many events it takes in before the actors run again; looking for a second one
  ///                      takes a system call
  explicit event_loop(actors::loop& actors, std::size_t most_at_once = 1'000)
      : actors_(actors), most_at_once_(most_at_once) {}
  /// The actors go on a little longer: they must not wake what is gone.
  ~event_loop() {
    actors_.let_others_send([] {});
  }
  event_loop(const event_loop&) = delete;
  event_loop& operator=(const event_loop&) = delete;

  asio::io_context& io() { return io_; }

  /// Runs in the calling thread until `stop`. Messages may come from other threads then.
  /// @param after_turn  called whenever no actor has anything left to do, before this thread waits; says when
  ///                    it has to be called again, if nothing happens until then
  void run(const std::function<instant()>& after_turn = [] { return never; });
  /// From any thread, once.
  void stop();

 private:
  void wait(instant until);

  actors::loop& actors_;
  std::size_t most_at_once_;
  asio::io_context io_{1};
  std::atomic<bool> stopped_{false};
};

} // namespace troupe::net
