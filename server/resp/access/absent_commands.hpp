#pragma once
// The commands and ACL categories that Redis or Valkey has, and Troupe lacks. ACL rules that were written for
// those servers name them. Any other unknown name is refused, because a misspelt denial would protect
// nothing.

#include <string_view>

namespace troupe::resp {

/// @param name  in lower case, such as `migrate` or `module|load`
bool is_absent_command(std::string_view name);
/// @param name  in lower case, such as `@json`
bool is_absent_category(std::string_view name);

} // namespace troupe::resp
