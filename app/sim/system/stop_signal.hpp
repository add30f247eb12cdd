#pragma once

#include "app/sim/system/file_descriptor.hpp"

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

} // namespace troupe::sim
