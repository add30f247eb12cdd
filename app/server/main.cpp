#include "app/command_line.hpp"
#include "app/server/arguments.hpp"
#include "app/server/backup.hpp"
#include "app/server/certificates.hpp"
#include "app/server/import.hpp"
#include "app/server/memory_limit.hpp"
#include "app/server/new_store.hpp"
#include "app/server/serve.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <string_view>

/// Has jemalloc ask the system for large pages: a store that grows takes less of the processor with them.
extern "C" {
const char* malloc_conf = "thp:always";
}

namespace {

/// jemalloc keeps freed address ranges mapped, and they count against a data limit.
void configure_allocator() {
  if (troupe::app::process_data_limit())
    malloc_conf = "thp:always,retain:false";
}
/// jemalloc reads its options at the first allocation, which precedes static constructors.
[[gnu::used, gnu::section(".preinit_array")]] void (*allocator_hook)() = configure_allocator;

void on_termination(void (*handler)(int)) {
  for (const int number : {SIGTERM, SIGINT})
    std::signal(number, handler);
}

/// Not for subcommands, which should end with their terminal.
void set_service_signals() {
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2}) // sent by logouts and log rotation
    std::signal(number, SIG_IGN);
  // Until the event loop installs its handler, there are no clients to drain.
  on_termination([](int) { ::_exit(0); });
}

} // namespace

int main(int argc, char** argv) {
  ::umask(077);                  // what it writes has clients' data or secret keys in it
  std::signal(SIGPIPE, SIG_IGN); // a client that is gone is no reason to end
  // The kernel does not apply default signal actions to PID 1, the main process of a container.
  if (::getpid() == 1)
    on_termination([](int number) { ::_exit(128 + number); });
  return troupe::app::run_program("troupe-server", 2, [&] {
    const std::string_view first = argc > 1 ? argv[1] : "";
    if (first == "certificates")
      return troupe::app::make_certificates(argc - 1, argv + 1);
    if (first == "backup")
      return troupe::app::copy_store(argc - 1, argv + 1);
    if (first == "import")
      return troupe::app::import_store(argc - 1, argv + 1);
    if (first == "new")
      return troupe::app::make_store(argc - 1, argv + 1);
    set_service_signals();
    const auto arguments = troupe::app::parse_server_arguments(argc, argv);
    return arguments ? troupe::app::serve(*arguments) : 0;
  });
}
