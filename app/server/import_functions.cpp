#include "app/server/import_functions.hpp"

#include "actors/network/redis/text.hpp"
#include "app/server/contents.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::app {

namespace {

bool has_library(net::remote_server& server, const std::string& name, const std::string& code) {
  const auto listed = server.ask({"FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"});
  return std::any_of(listed.elements.begin(), listed.elements.end(),
                     [&](const auto& library) { return map_value(library, "library_code").text == code; });
}

} // namespace

std::vector<std::string> import_functions(net::remote_server& source, net::remote_server& target,
                                          bool overwrite) {
  const auto listed = source.ask({"FUNCTION", "LIST", "WITHCODE"});
  if (listed.is_error() && !is_unknown_command(listed))
    return {fmt::format("function libraries cannot be listed: {}", listed.text)};
  std::vector<std::string> problems;
  for (const auto& library : listed.elements) {
    const auto name = map_value(library, "library_name").text;
    const auto code = map_value(library, "library_code").text;
    const auto loaded = overwrite ? target.ask({"FUNCTION", "LOAD", "REPLACE", code})
                                  : target.ask({"FUNCTION", "LOAD", code});
    if (!has_library(target, name, code))
      problems.push_back(fmt::format("function library {}: {}", redis::quote(name),
                                     loaded.is_error() ? loaded.text : "differs"));
  }
  return problems;
}

} // namespace troupe::app
