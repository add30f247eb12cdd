#pragma once
// Prevents orphaned replicas. A helper process reads from a pipe that the kernel closes when the simulator
// exits, even by SIGKILL. On EOF, it kills all registered process groups.

#include "app/sim/file_descriptor.hpp"

#include <sys/types.h>

namespace troupe::sim {

class watchdog {
 public:
  /// Forks, so it must be constructed before any thread starts. Throws std::system_error.
  watchdog();
  watchdog(const watchdog&) = delete;
  watchdog& operator=(const watchdog&) = delete;
  /// Stops the watchdog, which kills the groups that are still registered.
  ~watchdog();

  /// Registers a process group. Async-signal-safe, so that a child can register itself before exec.
  void add(pid_t group) const;
  /// Unregisters a group after its processes have exited.
  void remove(pid_t group) const;

 private:
  file_descriptor pipe_;
  pid_t pid_ = -1;
};

} // namespace troupe::sim
