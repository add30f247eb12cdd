#pragma once

#include "server/store/types/byte_string.hpp"

#include <optional>
#include <string>

namespace troupe::store {

/// An encoding that depends only on the registers, and not on the cached cardinality or on the server that
/// wrote it. Returns nullopt if the string is not a valid HyperLogLog.
std::optional<std::string> canonical_hyperloglog(byte_view bytes);

} // namespace troupe::store
