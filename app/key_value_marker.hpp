#pragma once

#include "protocol/fields.hpp"

#include <cstdint>

namespace troupe::app {

/// The metadata file that marks a directory of troupe-replica, whose entries are requests to
/// `key_value_store`.
struct key_value_marker {
  std::uint32_t version = 1;
  TROUPE_FIELDS("key-value-store", version);
};

} // namespace troupe::app
