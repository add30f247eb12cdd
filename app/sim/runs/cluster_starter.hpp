#pragma once

#include "app/sim/processes/process_cluster.hpp"

namespace troupe::sim {

/// Starts the replica processes of each run. A test program may replace it before the first run.
inline decltype(&process_cluster::start) cluster_starter = &process_cluster::start;

} // namespace troupe::sim
