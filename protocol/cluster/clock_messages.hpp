#pragma once
// How the members of a cluster compare their clocks; see cluster_clock.hpp.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

namespace troupe::cluster {

/// Asks a peer to read its clocks.
struct clock_request {
  instant sent; ///< on the sender's monotonic clock
  TROUPE_CODED_FIELDS("clock_request", 10, sent);
};

struct clock_response {
  instant sent; ///< copied from the request
  wall_time wall_clock;
  std::int64_t log_time_us = 0; ///< 0: the node has seen no timestamp yet
  bool is_synchronized = false; ///< false: `log_time_us` may not include downtime yet
  TROUPE_CODED_FIELDS("clock_response", 11, sent, wall_clock, log_time_us, is_synchronized);
};

} // namespace troupe::cluster
