#pragma once
// The two implementations of process_cluster, and what they share.

#include "app/sim/processes/process_cluster.hpp"

#include <chrono>
#include <memory>
#include <string>
#include <vector>

namespace troupe::sim {

/// Time for a replica to exit after SIGTERM. The course's simulator waits indefinitely.
inline constexpr duration exit_grace_period = std::chrono::seconds(5);
/// A message is dropped if a stream socket stays full for this long.
inline constexpr duration stream_send_timeout = std::chrono::milliseconds(10);
/// Limit of the messages that wait in the simulator for one replica. Further ones are dropped.
inline constexpr std::size_t max_backlog_bytes = 16 << 20;

/// For each replica, the arguments that name it and its peers; none with `standard_io`. The peers are
/// shuffled, so that replicas cannot rely on their order.
std::vector<std::vector<std::string>> id_arguments(const process_config& config);

/// Makes `setsid` and `setpgid` do nothing from now on, so that no descendant of a replica can leave its
/// process group and outlive the run. Async-signal-safe. Has no effect on a system without seccomp.
void keep_descendants_in_group();

std::unique_ptr<process_cluster> start_virtual_time_cluster(process_config config,
                                                            process_listener& listener);
std::unique_ptr<process_cluster> start_real_time_cluster(process_config config, process_listener& listener);

} // namespace troupe::sim
