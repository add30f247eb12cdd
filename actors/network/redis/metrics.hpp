#pragma once
// The contents of the /metrics endpoint.

#include <string>

namespace troupe::redis {

class server_state;

/// Formats the node's metrics in the Prometheus text exposition format 0.0.4.
std::string metrics(server_state& server);

} // namespace troupe::redis
