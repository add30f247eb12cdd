#pragma once
#include "actors/runtime/asio.hpp"
#include "actors/trace/recorder.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

namespace troupe::app {

/// Traces this node's actors for a given duration. Buffers up to 64 MiB of records in memory, then writes
/// them to a file on another thread. Use only on the thread of its io_context.
class recording {
 public:
  /// @param path   empty if no file was written
  /// @param error  why the file is missing or incomplete; empty on success
  using done_callback = std::function<void(std::string path, std::string error)>;
  using member_names = std::map<replica_id, std::string>;

  /// @param recorder   used exclusively; must outlive this object and the actors
  /// @param directory  where to write the file; if empty, every recording fails
  recording(asio::io_context& io, trace::recorder& recorder, std::string directory);
  ~recording();
  recording(const recording&) = delete;
  recording& operator=(const recording&) = delete;

  /// Starts recording. If a recording is already in progress, calls `on_done` immediately with an error.
  /// @param header  the members, the start time and the clock id are filled in here
  void start(duration length, trace::header header, const member_names& names, const std::string& file_name,
             done_callback on_done);

 private:
  std::string check_preconditions() const;
  void schedule(duration delay, void (recording::*step)());
  void pause();
  void stop();
  void write();

  trace::recorder& recorder_;
  std::string directory_;
  std::string path_;
  trace::header header_;
  instant ended_at_;
  std::unique_ptr<trace::memory_sink> buffer_;
  done_callback on_done_; ///< null when idle
  std::atomic<bool> cancelled_{false};
  asio::io_context& io_;
  asio::steady_timer timer_;
  std::thread writer_;
};

} // namespace troupe::app
