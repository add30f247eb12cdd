#pragma once
// Raw disk latency: the baselines for bench_disk.

#include <sys/types.h>

#include <cstddef>
#include <functional>
#include <string>

namespace troupe::bench {

/// The median seconds for one write and fdatasync to a preallocated file, with `pause` seconds between
/// writes.
double sync_seconds(const std::string& base_directory, std::size_t bytes, double pause = 0);
/// The mean of sync_seconds() in two concurrent processes.
double concurrent_sync_seconds(const std::string& base_directory, std::size_t bytes, double pause = 0);
/// The seconds that syncing adds to a minimal replication round: one process notifies another, both sync a
/// record, and the second acknowledges.
double replicated_sync_seconds(const std::string& base_directory, std::size_t bytes, double pause);

/// Runs a measurement in a child process, with a cold heap like that of a restarted replica. SIGINT kills
/// only the child, so that the parent can remove its temporary directories.
class forked_measurement {
 public:
  explicit forked_measurement(const std::function<double()>& operation);
  forked_measurement(const forked_measurement&) = delete;
  forked_measurement& operator=(const forked_measurement&) = delete;
  ~forked_measurement();

  /// Returns the result of the operation, which must not be negative.
  /// @throws bench_failed if the child failed or was interrupted
  double wait();

 private:
  void (*previous_handler_)(int);
  pid_t child_ = -1;
  int result_pipe_ = -1;
};

} // namespace troupe::bench
