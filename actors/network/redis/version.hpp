#pragma once

#include <string_view>

namespace troupe::redis {

/// Whose commands and answers these are. Clients look at it to know what they can ask for.
inline constexpr std::string_view redis_version = "7.0.15";

} // namespace troupe::redis
