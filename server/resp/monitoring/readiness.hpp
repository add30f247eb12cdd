#pragma once
// Health checks of a node, for /readyz, INFO, the warnings and `troupe-admin status`.

#include "server/resp/node_status.hpp"

namespace troupe::resp {

/// Empty if this node knows no leader.
std::string leader_name(const cluster_status& status);

bool has_leader_contact(const cluster_status& status, const cluster_status::member& self);

/// Why clients should avoid this node; empty if it is ready. The text contains no name or address, because
/// /readyz needs no authentication.
std::string unready_reason(const cluster_status& status);

/// Names the condition of a member, with its remedy, such as "beta is stalled: check its disk and its links".
std::string describe_condition(const cluster_status& status, const cluster_status::member& member);

/// The warning for a member whose condition needs the operator, with the likely cause; otherwise empty.
std::string condition_warning(const cluster_status& status, const cluster_status::member& member);

/// The number of log syncs since startup that took 2^20 µs, about a second, or more.
inline std::uint64_t slow_syncs(const cluster_status& status) {
  constexpr unsigned exponent = 20;
  return status.sync_latency.count() - status.sync_latency.count_below(exponent);
}

/// Why the cluster refuses some writes although it is ready; empty if it does not.
std::string write_limit_reason(const cluster_status& status);

} // namespace troupe::resp
