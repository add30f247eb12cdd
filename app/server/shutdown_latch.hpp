#pragma once
#include "actors/network/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

#include <csignal>

namespace troupe::app {

/// Remembers SIGTERM and SIGINT. A rejoin replaces one event loop by another, and a signal that the old loop
/// receives while it ends would otherwise be lost.
class shutdown_latch {
 public:
  shutdown_latch() {
    signals_.async_wait([this](boost::system::error_code cancelled, int) { is_set_ = !cancelled; });
  }
  /// Until the first call, the signals end the process at once and can interrupt a slow start.
  void arm() {
    signals_.add(SIGTERM);
    signals_.add(SIGINT);
  }
  bool is_set() {
    io_.poll();
    return is_set_;
  }

 private:
  asio::io_context io_;
  asio::signal_set signals_{io_};
  bool is_set_ = false;
};

} // namespace troupe::app
