#pragma once
// A session identifies one incarnation of a node; see `write_id` in log_payload.hpp.

#include <cstdint>
#include <string_view>

namespace troupe::cluster {

/// The first id for a node's requests to its peers. A peer may respond to a request from before a
/// restart, so each session uses its own pseudo-random range. From 1 to 2^52, which JSON represents exactly.
std::uint64_t initial_request_id(std::string_view session);

} // namespace troupe::cluster
