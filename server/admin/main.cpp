// troupe-admin: the tools that operate a cluster. Each subcommand has its own source file.

#include "actors/disk/input_file.hpp"
#include "app/print.hpp"
#include "server/admin/subcommands.hpp"
#include "server/common/option_advice.hpp"
#include "server/common/process.hpp"
#include "server/common/reference_page.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::admin {

namespace {

/// The options of redis-cli, for the subcommands that connect to a server.
constexpr common::redis_habit client_habits[] = {
    {"p port host u", "give the server's address as HOST:PORT"},
    {"a pass password askpass requirepass", "set TROUPE_PASSWORD, or use {0}password-file"},
    {"from-password", "set TROUPE_FROM_PASSWORD, or use {0}from-password-file"},
    {"tls cacert", "{0}tls-ca turns TLS on"},
    {"cert", "use {0}tls-cert"},
    {"key", "use {0}tls-key"},
};

void reject_unknown_arguments(const CLI::App& command) {
  std::span<const common::redis_habit> habits;
  if (command.get_option_no_throw("--password-file") != nullptr)
    habits = client_habits;
  if (const auto word = common::find_unknown_word(command, habits))
    throw common::unexpected_argument_error(command, *word);
}

std::string usage_line(const CLI::App& command) {
  const auto options = common::reference::listed_options(command);
  auto line = "troupe-admin " + command.get_name();
  if (!std::ranges::all_of(options, &CLI::Option::get_positional))
    line += " [OPTIONS]";
  for (const auto* option : options) {
    const auto name = option->get_name() + (option->get_items_expected_max() > 1 ? "..." : "");
    if (option->get_positional())
      line += option->get_required() ? fmt::format(" {}", name) : fmt::format(" [{}]", name);
  }
  return line;
}

std::string describe_subcommands(const CLI::App& app) {
  using namespace common::reference;
  std::string text;
  for (const auto* command : app.get_subcommands({})) {
    text += fmt::format("\n## {}\n\n{}\n\n    {}\n\n", command->get_name(),
                        sentence(command->get_description()), usage_line(*command));
    text += table_head({"argument", "default", "description"});
    for (const auto* option : listed_options(*command)) {
      const auto about = describe_option(*option);
      text += table_row({synopsis(*option), about.default_value, about.description});
    }
    if (const auto footer = command->get_footer(); !footer.empty())
      text += fmt::format("\n{}\n", footer);
  }
  return text;
}

/// Regenerates the part `subcommands` of server/docs/reference/admin.md. Throws usage_error.
std::string fill_admin_reference(const CLI::App& app, std::string_view page) {
  return common::reference::fill_page(page, [&app](const std::string& name) {
    if (name != "subcommands")
      throw app::usage_error(fmt::format("nothing generates \"{}\"", name));
    return describe_subcommands(app);
  });
}

int run_admin(int argc, char** argv) {
  app::command_line app("Inspects, backs up, restores and fills clusters of troupe-server.", "troupe-admin");
  app.require_subcommand(1);
  app.allow_extras(); // the subcommands inherit this
  int status = 0;
  add_status_command(app, status);
  add_backup_commands(app, status);
  add_recover_command(app, status);
  add_import_commands(app, status);
  add_certificates_command(app, status);
  if (argc == 3 && std::string_view(argv[1]) == "--fill-reference") { // for server/scripts/reference
    app::print("{}", app::lines{fill_admin_reference(app, disk::read_file(argv[2], {"a page"}))});
    return 0;
  }
  // This callback precedes that of the subcommand.
  app.parse_complete_callback([&app] {
    reject_unknown_arguments(app);
    reject_unknown_arguments(*app.get_subcommands().front());
  });
  app::parse_command_line(app, argc, argv);
  return status;
}

} // namespace

} // namespace troupe::admin

int main(int argc, char** argv) {
  troupe::common::prepare_process();
  return troupe::app::run_program("troupe-admin", 2, [&] { return troupe::admin::run_admin(argc, argv); });
}
