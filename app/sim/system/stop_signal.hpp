#pragma once

#include "actors/system/file_descriptor.hpp"

#include <poll.h>

namespace troupe::sim {

/// Self-pipe that becomes and stays readable on SIGINT, SIGTERM or SIGHUP. Signals that were ignored at
/// startup (nohup) stay ignored, and SIGUSR1 has no effect. Create at most one instance.
class stop_signal {
 public:
  enum class on_second_signal {
    ignore,
    exit_immediately ///< with status 130; for long runs that need no cleanup
  };
  /// Throws std::system_error.
  explicit stop_signal(on_second_signal policy);
  int descriptor() const { return pipe_.read.get(); }

 private:
  pipe_ends pipe_;
};

/// Polls the descriptor of a stop_signal without blocking.
inline bool stop_requested(int descriptor) {
  pollfd file{descriptor, POLLIN, 0};
  return ::poll(&file, 1, 0) > 0;
}

} // namespace troupe::sim
