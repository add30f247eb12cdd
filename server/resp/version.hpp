#pragma once

#include <string_view>

namespace troupe::resp {

/// The Redis version that Troupe is compatible with. Clients use it for feature detection. Valkey reports the
/// same.
inline constexpr std::string_view redis_version = "7.2.4";

} // namespace troupe::resp
