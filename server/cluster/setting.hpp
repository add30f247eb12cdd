#pragma once

#include "protocol/fields.hpp"

#include <string>

namespace troupe::cluster {

/// The value of a cluster-wide CONFIG parameter.
struct setting {
  static constexpr std::string_view type_name = "setting";
  std::string name; ///< in lower case
  std::string value;
  static constexpr auto fields() {
    return std::tuple{field{"name", &setting::name}, field{"value", &setting::value}};
  }
};

} // namespace troupe::cluster
