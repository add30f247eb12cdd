#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace troupe::store {

/// An encoding that depends only on the registers, and not on the cached cardinality or on the server that
/// wrote it. Returns nullopt if the string is not a valid HyperLogLog.
std::optional<std::string> canonical_hyperloglog(std::string_view bytes);

} // namespace troupe::store
