#include "server/common/passwords.hpp"

#include "actors/disk/input_file.hpp"
#include "app/command_line.hpp"

#include <fmt/format.h>

#include <cstdlib>

namespace troupe::common {

std::string environment_value(const std::string& variable) {
  const char* const value = std::getenv(variable.c_str());
  return value != nullptr ? value : "";
}

std::string read_password(const std::string& path) {
  if (path.empty())
    return "";
  auto text = disk::read_file(path, {"a password file"});
  text.resize(std::min(text.find_first_of("\r\n"), text.size()));
  if (text.empty())
    throw app::usage_error(fmt::format("{}: the first line is empty, expected a password", path));
  return text;
}

std::string find_password(const std::string& path, const std::string& variable) {
  if (!path.empty())
    return read_password(path);
  const auto file = environment_value(variable + "_FILE");
  auto password = environment_value(variable);
  if (file.empty())
    return password;
  if (!password.empty())
    throw app::usage_error(fmt::format("both {0} and {0}_FILE are set: unset one of them", variable));
  return read_password(file);
}

} // namespace troupe::common
