#include "app/command_line.hpp"
#include "server/app/options/arguments.hpp"
#include "server/app/options/option_hints.hpp"
#include "server/app/process/resources.hpp"
#include "server/app/serve.hpp"
#include "server/common/crash_report.hpp"
#include "server/common/logging.hpp"
#include "server/common/process.hpp"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <ctime>

namespace troupe::app {

namespace {

using actors::log_level;

actors::host make_host(const server_arguments& args) {
  actors::host host;
  host.log = common::make_logger(args.log_level, args.log_format, args.clients.name);
  host.fatal = [log = host.log](const std::string& reason) {
    log(log_level::error, "fatal: " + reason);
    common::flush_log();
    common::report_crash("fatal error");
    std::_Exit(70);
  };
  host.boot_clock = [] {
    timespec time{};
    clock_gettime(CLOCK_BOOTTIME, &time);
    return instant{std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec)};
  };
  return host;
}

/// Returns the exit status.
int serve(const server_arguments& args) {
  use_small_thread_stacks();
  common::install_crash_report(args.data_dir);
  purge_when_new_fails();
  const auto host = make_host(args);
  for (const auto& warning : args.warnings)
    host.log(log_level::warning, warning);
  try {
    run_node(args, host);
  } catch (const std::bad_alloc&) {
    common::exit_for_lack_of_memory();
  } catch (const std::exception& error) {
    if (args.log_format == common::log_format::text) {
      common::flush_log();
      common::set_exit_deadline(2); // The caller prints the error.
      throw;
    }
    host.log(log_level::error, error.what());
    return 2;
  }
  return 0;
}

void set_service_signals() {
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2}) // `process_services` handles SIGHUP later
    std::signal(number, SIG_IGN);
  // Until the event loop installs its handler, there are no clients to drain.
  common::on_termination([](int) {
    common::flush_log();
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
  constexpr auto level = log_level::error;
  if (raw_value(app, "--log-format") != "json")
    return false;
  common::make_logger(level, common::log_format::json, raw_value(app, "--name"))(level, error);
  return true;
}

int run_server(int argc, char** argv) {
  reject_admin_command(argc > 1 ? argv[1] : "");
  app::command_line app(
      "A Raft-replicated, Redis-compatible key-value store.\n\n"
      "  troupe-server                              a lone node; its data is in ./troupe-6379\n"
      "  troupe-server --data DIR                   a lone node; creates or reopens DIR\n"
      "  troupe-server --in-memory                  a lone node that loses its data when it stops\n"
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
  } catch (const std::runtime_error& error) {
    if (!log_as_json(app, error.what()))
      throw;
    return 2;
  }
  return arguments ? serve(*arguments) : 0;
}

} // namespace

} // namespace troupe::app

int main(int argc, char** argv) {
  troupe::common::prepare_process();
  const int status =
      troupe::app::run_program("troupe-server", 2, [&] { return troupe::app::run_server(argc, argv); });
  troupe::common::flush_log();
  return status;
}
