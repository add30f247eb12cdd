#pragma once
// What --help and docs/reference/settings.md say about a CONFIG parameter. The tables are in settings.cpp.

#include <string>
#include <string_view>

namespace troupe::redis {

enum class parameter_kind : unsigned char {
  cluster_wide,
  per_node,
  fixed,  ///< CONFIG SET accepts at most its current value
  ignored ///< it is stored, but has no effect
};

struct parameter_help {
  parameter_kind kind;
  std::string_view value_name; ///< a unit such as `SIZE`, or choices such as `{yes,no}`
  /// Empty if there is none, or if it depends on the node. The description then ends in `(default: ...)`.
  std::string default_value;
  std::string description;
};

/// Precondition: `find_parameters` knows the name.
parameter_help describe_parameter(std::string_view name);

} // namespace troupe::redis
