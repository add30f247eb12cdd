#pragma once
#include "actors/network/asio.hpp"
#include "actors/trace/recorder.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>

namespace troupe::app {

/// Takes down what this server's actors do for some seconds, and then writes it into a file: while it records
/// it only copies, up to 64 MiB, and the writing gives way to everything else. Belongs to the thread of its
/// io_context.
class recording {
 public:
  /// @param path     empty: there is no file
  /// @param trouble  why there is none, or why it is not whole; else empty
  using when_done = std::function<void(std::string path, std::string trouble)>;

  /// @param recorder   for this alone. It outlives the recording, and the actors
  /// @param directory  where the file goes; empty: nowhere
  recording(asio::io_context& io, trace::recorder& recorder, std::string directory);
  ~recording();
  recording(const recording&) = delete;
  recording& operator=(const recording&) = delete;

  /// One at a time: else `then` is told at once.
  /// @param about  all but when it began
  void begin(duration length, trace::header about, when_done then);

 private:
  std::string obstacle() const;
  void after(duration d, void (recording::*what)());
  void pause();
  void stop();
  void write();

  trace::recorder& recorder_;
  std::string directory_;
  trace::header header_;
  instant ended_at_;
  std::unique_ptr<trace::draft> draft_;
  when_done then_; ///< null: nothing is under way
  std::atomic<bool> is_unwanted_{false};
  asio::io_context& io_;
  asio::steady_timer timer_;
  std::thread writer_;
};

} // namespace troupe::app
