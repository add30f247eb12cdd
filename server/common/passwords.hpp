#pragma once
// Passwords from files and from the environment.

#include <string>

namespace troupe::common {

/// The value of an environment variable; empty if it is not set.
std::string environment_value(const std::string& variable);

/// Returns the file's first line, or an empty string if `path` is empty. No option takes a password itself,
/// because command lines are visible to all local users. Throws usage_error.
std::string read_password(const std::string& path);

/// The password from the file at `path`, else from the file that `VARIABLE_FILE` names, else from `variable`
/// itself; empty if there is none. Throws usage_error, also if only the two variables are set.
std::string find_password(const std::string& path, const std::string& variable);

} // namespace troupe::common
