#pragma once

#include "protocol/fields.hpp"

#include <string>

namespace troupe::cluster {

/// The value of a cluster-wide CONFIG parameter.
struct setting {
  std::string name; ///< in lower case
  std::string value;
  TROUPE_FIELDS("setting", name, value);
};

} // namespace troupe::cluster
