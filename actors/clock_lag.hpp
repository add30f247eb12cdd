#pragma once
// Keeps the lag of the cluster's time (protocol/cluster/cluster_clock.hpp) in a file of a node's directory.

#include "actors/disk/file_system.hpp"
#include "actors/runtime/host.hpp"

#include <string>

namespace troupe::actors {

/// Runs a job that waits for the disk, at once or on another thread.
using disk_job_runner = std::function<void(std::function<void()>)>;

/// Returns the host with its `clock_lag` and `store_clock_lag` set. A file that cannot be read or written
/// causes a warning in the host's log.
/// @param files  must outlive the result, and must not be used by another thread
host with_clock_lag(host services, disk::file_system& files);
/// The same for a real directory, which is opened for each access. Does nothing if the path is empty.
/// @param run  runs each write
host with_clock_lag(host services, const std::string& directory, disk_job_runner run);

} // namespace troupe::actors
