#include "server/app/options/option_hints.hpp"

#include "app/command_line.hpp"
#include "protocol/quote_syntax.hpp"
#include "server/app/options/redis_conf.hpp"
#include "server/common/option_advice.hpp"
#include "server/store/text/ascii.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <unistd.h>

namespace troupe::app {

namespace {

/// The subcommands of troupe-admin, which a container would pass to troupe-server.
constexpr std::array admin_commands{"status",  "backup", "verify",  "restore",
                                    "recover", "import", "compare", "certificates"};

/// Throws usage_error if an unexpected argument is a file, which is how Redis takes its configuration.
void reject_file_argument(const CLI::App& app, const std::string& argument) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(argument, error))
    return;
  if (std::filesystem::file_size(argument, error) <= config_text.max_bytes())
    reject_redis_conf(app, argument, disk::read_file(argument, config_text));
  throw usage_error(fmt::format("{0} is not a subcommand; if it is a configuration file, use --config {0}",
                                shell_word(argument)));
}

/// Stricter than `closest_word`, because most unknown variables are no mistake.
bool misspells_variable(std::string_view variable, std::string_view known) {
  for (const std::string_view suffix : {"_DIR", "_FILE", "_MS"})
    if (variable == fmt::format("{}{}", known, suffix))
      return true;
  constexpr auto min_long_size = std::string_view("TROUPE_PASSWORD").size();
  const bool allows_two = known.size() >= min_long_size || std::ranges::is_permutation(variable, known);
  return common::edit_distance(common::in_option_style(variable), common::in_option_style(known)) <=
         (allows_two ? 2U : 1U);
}

/// The environment variable of the server that `variable` misspells. Empty if `variable` is known, or is not
/// close to a known one.
std::string intended_variable(const CLI::App& app, std::string_view variable) {
  // The project's scripts read TROUPE_BIN, which is one letter away from TROUPE_BIND.
  if (!variable.starts_with("TROUPE_") || variable == "TROUPE_BIN" || variable == "TROUPE_PASSWORD")
    return {};
  std::string intended = misspells_variable(variable, "TROUPE_PASSWORD") ? "TROUPE_PASSWORD" : "";
  for (const auto* option : app.get_options()) {
    const auto known = option->get_envname();
    if (known == variable)
      return {};
    const bool is_hidden = option->get_group().empty();
    if (intended.empty() && !is_hidden && misspells_variable(variable, known))
      intended = known;
  }
  return intended;
}

/// For a service named `troupe` or `troupe-http`, Kubernetes and Docker links set variables such as
/// `TROUPE_HTTP_PORT=tcp://10.0.0.1:8080`. Docker also sets `TROUPE_NAME=/container/troupe`.
bool is_service_link(std::string_view variable, std::string_view value) {
  if (variable.ends_with("_PORT"))
    return value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://");
  return variable.ends_with("_NAME") && value.starts_with('/');
}

/// For a word that is not an option.
usage_error unknown_word_error(const CLI::App& app, const std::string& word) {
  if (word == "troupe-server" || word == "redis-server" || word == "valkey-server")
    return usage_error(fmt::format("{} is not a subcommand: leave it out, and give only the options", word));
  if (word == "troupe-admin" || word == "redis-cli" || word == "sh" || word == "bash")
    return usage_error(
        fmt::format("{0} is not a subcommand. In a container, use `docker exec` or --entrypoint {0}", word));
  if (const auto name = common::closest_word(word, {admin_commands.begin(), admin_commands.end()});
      !name.empty())
    return usage_error(fmt::format("unexpected argument {}: did you mean `troupe-admin {}`?", word, name));
  return common::unexpected_argument_error(app, word);
}

} // namespace

std::string advise_on_option(const CLI::App& app, std::string_view name, std::string_view dashes) {
  return common::advise_on_option(app, redis_server_habits(), name, dashes);
}

void ignore_service_links(const CLI::App& app) {
  for (const auto* option : app.get_options()) {
    const auto variable = option->get_envname();
    const char* const value = std::getenv(variable.c_str());
    if (value != nullptr && is_service_link(variable, value))
      ::unsetenv(variable.c_str());
  }
}

std::vector<std::string> environment_warnings(const CLI::App& app) {
  std::vector<std::string> warnings;
  for (char* const* entry = environ; *entry != nullptr; ++entry) {
    std::string_view value = *entry;
    const auto variable = store::take_until(value, '=');
    if (value.empty() || is_service_link(variable, value))
      continue;
    if (const auto intended = intended_variable(app, variable); !intended.empty())
      warnings.push_back(fmt::format(
          "the environment variable {} is unknown and has no effect: did you mean {}?", variable, intended));
  }
  return warnings;
}

void explain_unknown_arguments(CLI::App& app) {
  app.allow_extras();
  app.parse_complete_callback([&app] {
    if (const auto word = common::find_unknown_word(app, redis_server_habits())) {
      reject_file_argument(app, *word);
      throw unknown_word_error(app, *word);
    }
  });
}

void reject_admin_command(std::string_view first_argument) {
  if (std::ranges::count(admin_commands, first_argument) > 0)
    throw usage_error(
        fmt::format("{0} is a subcommand of another program: use `troupe-admin {0}`", first_argument));
}

} // namespace troupe::app
