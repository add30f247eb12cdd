#pragma once
// The contents of the /metrics endpoint.

#include "server/resp/monitoring/problems.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace troupe::resp {

/// Formats the node's metrics in the Prometheus text exposition format 0.0.4.
std::string metrics(server_state& server);

/// The number of error replies by code. A script can make up any code, so one that is not a word in capitals
/// counts as `other`.
std::map<std::string, std::uint64_t> error_counts(server_state& server);

/// What the process observes outside its actors.
struct health_metrics {
  struct disk_space {
    std::uint64_t available_bytes = 0;
    std::uint64_t total_bytes = 0;
  };
  bool is_ready = false;
  std::vector<problem> problems{};
  bool is_reload_successful = true;
  double clock_skew_seconds = 0;                            ///< this node's clock minus cluster time
  std::optional<disk_space> disk{};                         ///< of the data directory
  std::map<std::string, std::int64_t> certificate_expiry{}; ///< in Unix seconds, by role
};

/// In the same format. Available also while the node has no actors.
std::string metrics(const health_metrics& health);

} // namespace troupe::resp
