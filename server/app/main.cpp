#include "app/command_line.hpp"
#include "server/app/admin_commands.hpp"
#include "server/app/arguments.hpp"
#include "server/app/serve.hpp"
#include "server/common/logging.hpp"
#include "server/common/process.hpp"

#include <unistd.h>

#include <csignal>

namespace {

void set_service_signals() {
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2}) // `process_services` handles SIGHUP later
    std::signal(number, SIG_IGN);
  // Until the event loop installs its handler, there are no clients to drain.
  troupe::app::on_termination([](int) {
    troupe::app::flush_log();
    ::_exit(0);
  });
}

/// The value that an option has received so far. Also works after a parse error.
std::string raw_value(const CLI::App& app, const std::string& name) {
  const auto* const option = app.get_option(name);
  return option->results().empty() ? option->get_default_str() : option->results().back();
}

/// Logs the error if the options ask for JSON, and returns whether they do.
bool log_as_json(const CLI::App& app, const std::string& error) {
  using namespace troupe::app;
  constexpr auto level = troupe::actors::log_level::error;
  if (raw_value(app, "--log-format") != "json")
    return false;
  make_logger(level, log_format::json, raw_value(app, "--name"))(level, error);
  return true;
}

int run(int argc, char** argv) {
  using namespace troupe::app;
  forward_admin_command(argc, argv);
  CLI::App app("A Raft-replicated, Redis-compatible key-value store.\n\n"
               "  troupe-server                              keeps all data in memory\n"
               "  troupe-server --data DIR                   a lone node; creates or reopens DIR\n"
               "  troupe-server --data DIR --name NAME --initial-cluster NAME=HOST:PEERPORT,...\n"
               "                                             founds, joins or reopens, as needed\n"
               "  troupe-server --data DIR --topology sharded ...\n"
               "                                             the same, as one of several shards\n\n"
               "For status, backups, imports and certificates, see troupe-admin --help.\n",
               "troupe-server");
  app.callback(set_service_signals);
  std::optional<server_arguments> arguments;
  try {
    arguments = parse_server_arguments(app, argc, argv);
  } catch (const usage_error& error) {
    if (!log_as_json(app, error.what()))
      throw;
    return 2;
  }
  return arguments ? serve(*arguments) : 0;
}

} // namespace

int main(int argc, char** argv) {
  troupe::app::prepare_process();
  const int status = troupe::app::run_program("troupe-server", 2, [&] { return run(argc, argv); });
  troupe::app::flush_log();
  return status;
}
