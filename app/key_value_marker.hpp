#pragma once

#include "protocol/fields.hpp"

#include <cstdint>

namespace troupe::app {

/// The metadata file that marks a directory of troupe-replica, whose entries are requests to
/// `key_value_store`.
struct key_value_marker {
  static constexpr std::string_view type_name = "key-value-store";
  std::uint32_t version = 1;
  static constexpr auto fields() { return std::tuple{field{"version", &key_value_marker::version}}; }
};

} // namespace troupe::app
