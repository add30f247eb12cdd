#pragma once
#include "actors/runtime/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

#include <csignal>

namespace troupe::app {

/// Latches SIGTERM and SIGINT. A rejoin replaces the event loop, and a signal that arrives while the old loop
/// shuts down would otherwise be lost.
class shutdown_latch {
 public:
  shutdown_latch() {
    signals_.async_wait([this](boost::system::error_code cancelled, int) { is_set_ = !cancelled; });
  }
  /// Starts catching the signals. Until then they terminate the process, so they can interrupt a slow
  /// startup.
  void arm() {
    signals_.add(SIGTERM);
    signals_.add(SIGINT);
  }
  bool is_set() {
    io_.poll();
    return is_set_;
  }
  /// Blocks until the latch is set. Precondition: it is armed.
  void wait() { io_.run(); }

 private:
  asio::io_context io_;
  asio::signal_set signals_{io_};
  bool is_set_ = false;
};

} // namespace troupe::app
