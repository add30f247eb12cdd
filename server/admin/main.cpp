// troupe-admin: the tools that operate a cluster. Each subcommand has its own source file.

#include "server/admin/backup.hpp"
#include "server/admin/certificates.hpp"
#include "server/admin/import/import.hpp"
#include "server/admin/recover.hpp"
#include "server/admin/reference.hpp"
#include "server/admin/status.hpp"
#include "server/common/option_advice.hpp"
#include "server/common/process.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace {

/// The options of redis-cli, for the subcommands that connect to a server.
constexpr redis_habit client_habits[] = {
    {"p port host u", "give the server's address as HOST:PORT"},
    {"a pass password askpass requirepass", "set TROUPE_PASSWORD, or use {0}password-file"},
    {"from-password", "set TROUPE_FROM_PASSWORD, or use {0}from-password-file"},
    {"tls cacert", "{0}tls-ca turns TLS on"},
    {"cert", "use {0}tls-cert"},
    {"key", "use {0}tls-key"},
};

void reject_unknown_arguments(const CLI::App& command) {
  std::span<const redis_habit> habits;
  if (command.get_option_no_throw("--password-file") != nullptr)
    habits = client_habits;
  if (const auto word = find_unknown_word(command, habits))
    throw unexpected_argument_error(command, *word);
}

int run_admin(int argc, char** argv) {
  CLI::App app("Inspects, backs up, restores and fills clusters of troupe-server.", "troupe-admin");
  app.require_subcommand(1);
  app.allow_extras(); // the subcommands inherit this
  int status = 0;
  add_status_command(app, status);
  add_backup_commands(app, status);
  add_recover_command(app, status);
  add_import_commands(app, status);
  add_certificates_command(app, status);
  if (argc == 3 && std::string_view(argv[1]) == "--fill-reference") { // for scripts/reference
    fmt::print("{}", fill_admin_reference(app, read_file(argv[2])));
    return 0;
  }
  // This callback precedes that of the subcommand.
  app.parse_complete_callback([&app] {
    reject_unknown_arguments(app);
    reject_unknown_arguments(*app.get_subcommands().front());
  });
  parse_command_line(app, argc, argv);
  return status;
}

} // namespace

} // namespace troupe::app

int main(int argc, char** argv) {
  troupe::app::prepare_process();
  return troupe::app::run_program("troupe-admin", 2, [&] { return troupe::app::run_admin(argc, argv); });
}
