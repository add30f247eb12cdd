#pragma once
// The flags that COMMAND INFO reports.

#include "actors/network/redis/dispatch_table.hpp"

namespace troupe::redis {

/// Uses the flag names and order of Redis 7.0.
std::vector<std::string> command_flags(const registered_command& command);

} // namespace troupe::redis
