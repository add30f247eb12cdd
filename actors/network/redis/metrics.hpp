#pragma once
// The contents of the /metrics endpoint.

#include <string>

namespace troupe::redis {

class server;

/// Formats the node's metrics in the Prometheus text exposition format 0.0.4.
std::string metrics(server& s);

} // namespace troupe::redis
