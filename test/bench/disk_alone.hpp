#pragma once
// Raw disk latency: the baselines for bench_disk.

#include <sys/types.h>

#include <cstddef>
#include <functional>
#include <string>

namespace troupe::bench {

/// The median seconds for one write and fdatasync to a preallocated file, with `pause` seconds between
/// writes.
double sync_seconds(const std::string& where, std::size_t bytes, double pause = 0);
/// The mean of sync_seconds() in two concurrent processes.
double two_sync_seconds(const std::string& where, std::size_t bytes, double pause = 0);
/// The seconds that syncing adds to a minimal replication round: one process notifies another, both sync a
/// record, and the second acknowledges.
double pair_seconds(const std::string& where, std::size_t bytes, double pause);

/// Runs a measurement in a child process, with a cold heap like that of a restarted replica. SIGINT kills
/// only the child, so that the parent can remove its temporary directories.
class in_new_process {
 public:
  explicit in_new_process(const std::function<double()>& what);
  in_new_process(const in_new_process&) = delete;
  in_new_process& operator=(const in_new_process&) = delete;
  ~in_new_process();

  double wait();

 private:
  void (*before_)(int);
  pid_t child_ = -1;
  int result_ = -1;
};

} // namespace troupe::bench
