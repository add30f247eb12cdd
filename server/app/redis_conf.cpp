#include "server/app/redis_conf.hpp"

#include "server/app/addresses.hpp"
#include "server/app/parameter_options.hpp"
#include "server/store/ascii.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <sstream>

namespace troupe::app {

namespace {

/// This parameter can have a line for each class of clients.
constexpr std::string_view repeatable_name = "client-output-buffer-limit";

/// The lines of the form `name value`. As in Redis, the last one of any other name counts.
using directive_map = std::map<std::string, std::string>;

directive_map parse_directives(const std::string& text) {
  directive_map directives;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name, value;
    std::getline(words >> name >> std::ws, value);
    value.erase(value.find_last_not_of(" \t\r") + 1);
    const auto is_name_letter = [](unsigned char letter) {
      return std::isalnum(letter) != 0 || letter == '-' || letter == '_';
    };
    if (value.empty() || value.starts_with('=') || value.starts_with('#') ||
        !std::ranges::all_of(name, is_name_letter))
      continue;
    if (value.size() > 1 && (value.front() == '"' || value.front() == '\'') && value.back() == value.front())
      value = value.substr(1, value.size() - 2);
    std::ranges::transform(name, name.begin(),
                           [](unsigned char letter) { return static_cast<char>(std::tolower(letter)); });
    if (auto& known = directives[name]; name == repeatable_name && !known.empty())
      known += ' ' + value;
    else
      known = value;
  }
  return directives;
}

/// Returns a line of Troupe's configuration file, or an empty string if the directive needs none.
std::string translate(const CLI::App& app, const std::string& name, const std::string& value) {
  static const std::map<std::string_view, std::string_view> templates{
      {"aclfile", "# aclfile: create the users once with ACL SETUSER"},
      {"dbfilename", "# dbfilename: load it with `troupe-admin import {}`"},
      {"dir", "data = {}/troupe"},
      {"logfile", "# logfile: Troupe logs to standard error"},
      {"loglevel", "loglevel = {}"},
      {"replicaof", "# replicaof: see --initial-cluster"},
      {"requirepass", "password-file = FILE  # put the password of requirepass in its first line"},
      {"slaveof", "# slaveof: see --initial-cluster"},
      {"tls-ca-cert-file", "# tls-ca = {}  # clients with a certificate of this CA would need no password"},
      {"tls-cert-file", "tls-cert = {}"},
      {"tls-key-file", "tls-key = {}"},
      {"tls-port", "port = {}"},
      {"user", "# user: create the users once with ACL SETUSER"}};
  if (const auto found = templates.find(name); found != templates.end())
    return fmt::format(fmt::runtime(found->second), value);
  if (name == "bind")
    return fmt::format("bind = {}", fmt::join(split_bind_addresses({value}), ","));
  if (name == "cluster-enabled")
    return store::equals_ignore_case(value, "yes") ? "topology = cluster" : "";
  const auto parameters = redis::settable_parameters();
  const auto parameter =
      std::ranges::find_if(parameters, [&](const auto& known) { return known.initial.name == name; });
  if (parameter == parameters.end() || name == "port")
    return app.get_option_no_throw("--" + name) != nullptr ? fmt::format("{} = {}", name, value) : "";
  if (const auto problem = check_parameter({.is_durable = true}, name, value); !problem.empty())
    return fmt::format("# {} {}: {}", name, value, problem);
  return parameter->has_effect && !value.empty() ? fmt::format("{} = {}", name, value) : "";
}

} // namespace

void reject_redis_conf(const CLI::App& app, const std::string& path, const std::string& text) {
  auto directives = parse_directives(text);
  if (directives.empty())
    return;
  if (const auto tls_port = directives.find("tls-port"); tls_port != directives.end())
    directives.erase(tls_port->second == "0" ? "tls-port" : "port"); // Troupe has one client port
  std::string equivalent;
  std::vector<std::string> unused;
  for (const auto& [name, value] : directives)
    if (const auto line = translate(app, name, value); line.empty())
      unused.push_back(name);
    else
      equivalent += line + '\n';
  if (!unused.empty())
    equivalent += fmt::format("# not needed or not supported: {}\n", fmt::join(unused, ", "));
  fmt::print(stderr, "{}\n", equivalent);
  throw usage_error(
      fmt::format("{} has the format of redis.conf, but Troupe expects lines of the form `name = value`. "
                  "Save the equivalent above to a file, and pass it with --config",
                  path));
}

void reject_file_argument(const CLI::App& app, const std::string& argument) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(argument, error))
    return;
  constexpr std::uintmax_t max_bytes = 1 << 20; // a larger file is something else, such as a dump
  if (std::filesystem::file_size(argument, error) <= max_bytes)
    reject_redis_conf(app, argument, read_file(argument));
  throw usage_error(
      fmt::format("{0} is not a subcommand; if it is a configuration file, use --config {0}", argument));
}

} // namespace troupe::app
