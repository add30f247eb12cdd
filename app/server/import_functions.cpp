#include "app/server/import_functions.hpp"

#include "actors/network/redis/text.hpp"
#include "app/server/value_reader.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::app {

namespace {

bool has_library(network::resp_client& server, const std::string& name, const std::string& code) {
  const auto listed = server.call({"FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"});
  return std::any_of(listed.elements.begin(), listed.elements.end(),
                     [&](const auto& library) { return map_value(library, "library_code").text == code; });
}

} // namespace

std::vector<std::string> import_functions(network::resp_client& source, network::resp_client& target,
                                          bool overwrite) {
  const auto listed = source.call({"FUNCTION", "LIST", "WITHCODE"});
  if (listed.is_error() && !is_unknown_command(listed))
    return {fmt::format("function libraries cannot be listed: {}", listed.text)};
  std::vector<std::string> problems;
  for (const auto& library : listed.elements) {
    const auto name = map_value(library, "library_name").text;
    const auto code = map_value(library, "library_code").text;
    const auto loaded = overwrite ? target.call({"FUNCTION", "LOAD", "REPLACE", code})
                                  : target.call({"FUNCTION", "LOAD", code});
    if (!has_library(target, name, code))
      problems.push_back(fmt::format("function library {}: {}", redis::quote(name),
                                     loaded.is_error() ? loaded.text : "differs"));
  }
  return problems;
}

} // namespace troupe::app
