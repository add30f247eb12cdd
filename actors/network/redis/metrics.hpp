#pragma once
// What Prometheus reads.

#include <string>

namespace troupe::redis {

class server;

/// All that INFO says in numbers, in the text format of Prometheus 0.0.4.
std::string metrics(server& s);

} // namespace troupe::redis
