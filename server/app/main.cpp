#include "app/command_line.hpp"
#include "server/app/arguments.hpp"
#include "server/app/backup.hpp"
#include "server/app/certificates.hpp"
#include "server/app/import/import.hpp"
#include "server/app/logging.hpp"
#include "server/app/memory_limit.hpp"
#include "server/app/recover.hpp"
#include "server/app/serve.hpp"
#include "server/app/status.hpp"

#include <openssl/crypto.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>

/// Makes jemalloc return freed memory to the system even while the server is idle. Transparent huge pages are
/// not requested, because the kernel would fill the freed gaps again.
extern "C" {
const char* malloc_conf = "background_thread:true";
}

namespace {

/// jemalloc keeps freed address ranges mapped, and they count against a data limit.
void configure_allocator() {
  if (troupe::app::process_data_limit())
    malloc_conf = "background_thread:true,retain:false";
}
/// jemalloc reads its options at the first allocation, which precedes static constructors.
[[gnu::used, gnu::section(".preinit_array")]] void (*allocator_hook)() = configure_allocator;

void on_termination(void (*handler)(int)) {
  for (const int number : {SIGTERM, SIGINT})
    std::signal(number, handler);
}

/// Sets up signal handling for the server. Subcommands keep the defaults, so that SIGHUP terminates them.
void set_service_signals() {
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2}) // `process_services` handles SIGHUP later
    std::signal(number, SIG_IGN);
  // Until the event loop installs its handler, there are no clients to drain.
  on_termination([](int) {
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
  CLI::App app("A Raft-replicated, Redis-compatible key-value store.\n\n"
               "Without a subcommand, runs the server:\n"
               "  troupe-server                              keeps all data in memory\n"
               "  troupe-server --data DIR                   a lone node; creates or reopens DIR\n"
               "  troupe-server --data DIR --name NAME --initial-cluster NAME=HOST:PEERPORT,...\n"
               "                                             founds, joins or reopens, as needed\n"
               "  troupe-server --data DIR --topology sharded ...\n"
               "                                             the same, as one of several shards\n",
               "troupe-server");
  int status = 0;
  add_status_command(app, status);
  add_backup_commands(app, status);
  add_recover_command(app, status);
  add_import_commands(app, status);
  add_certificates_command(app, status);
  app.callback([&app] {
    if (app.get_subcommands().empty())
      set_service_signals();
  });
  std::optional<server_arguments> arguments;
  try {
    arguments = parse_server_arguments(app, argc, argv);
  } catch (const usage_error& error) {
    if (!log_as_json(app, error.what()))
      throw;
    return 2;
  }
  return arguments ? serve(*arguments) : status;
}

} // namespace

int main(int argc, char** argv) {
  ::umask(077);                  // files contain client data or private keys
  std::signal(SIGPIPE, SIG_IGN); // a disconnected client must not kill the process
  // A detached thread may still use OpenSSL when the process exits.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  // The kernel does not apply default signal actions to PID 1, the main process of a container.
  if (::getpid() == 1)
    on_termination([](int number) { ::_exit(128 + number); });
  const int status = troupe::app::run_program("troupe-server", 2, [&] { return run(argc, argv); });
  troupe::app::flush_log();
  return status;
}
