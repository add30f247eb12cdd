#pragma once
// What is wrong with a cluster, as one node sees it. INFO, `troupe-admin status`, the dashboard, the metrics
// and the log all report this one list, so they cannot disagree.

#include "server/resp/node_status.hpp"

#include <span>

namespace troupe::resp {

class server_state;

/// The values are the exit statuses of `troupe-admin status`.
enum class health : std::uint8_t { healthy, degraded, unavailable };
inline constexpr std::array<std::string_view, 3> health_names{"healthy", "degraded", "unavailable"};
constexpr std::string_view health_name(health level) { return health_names[static_cast<std::size_t>(level)]; }

/// Why some or all writes through this node fail or hang.
enum class write_failure : std::uint8_t {
  not_serving, ///< the node starts, joins, loads its data or shuts down
  no_leader,
  forming,
  maxmemory,
  disk_space,
  stalled, ///< there is a leader, but writes are not committed
  busy,
  paused,
  maxclients
};
inline constexpr std::array<std::string_view, 9> write_failure_names{
    "not_serving", "no_leader", "forming", "maxmemory", "disk_space",
    "stalled",     "busy",      "paused",  "maxclients"};

struct problem {
  std::string text;
  std::optional<write_failure> failure{}; ///< nullopt if writes still succeed
  health severity = health::degraded;
};

/// The problems that affect writes come first.
std::vector<problem> find_problems(const cluster_status& status);
/// Also includes what the node's clients experience.
std::vector<problem> find_problems(server_state& server);

/// The reason that /readyz and INFO give; empty if the node is ready. Also covers the parameter `draining`.
std::string unready_reason(server_state& server);

health overall_health(std::span<const problem> problems);

} // namespace troupe::resp
