#pragma once

#include "protocol/types.hpp"

#include <functional>

namespace troupe::store {

/// Changes the times inside a value while it is read or written, for a move between shards, whose log times
/// are unrelated.
using time_converter = std::function<wall_time(wall_time)>;

/// An empty converter leaves the time as it is.
inline wall_time convert_time(const time_converter& convert, wall_time time) {
  return convert ? convert(time) : time;
}

} // namespace troupe::store
