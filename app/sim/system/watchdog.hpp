#pragma once
// Prevents orphaned replicas. A helper process reads from a pipe that the kernel closes when the simulator
// exits, even by SIGKILL. On EOF, it kills all registered process groups, and deletes the registered
// directories.

#include "actors/system/file_descriptor.hpp"

#include <string>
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
  /// Registers a temporary directory.
  void add(const std::string& directory) const;
  /// Unregisters a directory.
  void remove(const std::string& directory) const;

 private:
  file_descriptor pipe_;
  pid_t pid_ = -1;
};

} // namespace troupe::sim
