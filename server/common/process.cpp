#include "server/common/process.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <csignal>

/// Makes jemalloc return freed memory to the system even while the server is idle. Transparent huge pages are
/// not requested, because the kernel would fill the freed gaps again.
extern "C" {
const char* malloc_conf = "background_thread:true";
}

namespace troupe::common {

namespace {

/// jemalloc keeps freed address ranges mapped, and they count against a data limit.
void configure_allocator() {
  if (process_data_limit())
    malloc_conf = "background_thread:true,retain:false";
}
/// jemalloc reads its options at the first allocation, which precedes static constructors.
[[gnu::used, gnu::section(".preinit_array")]] void (*allocator_hook)() = configure_allocator;

} // namespace

void prepare_process() {
  ::umask(077);                  // files contain client data or private keys
  std::signal(SIGPIPE, SIG_IGN); // a disconnected client must not kill the process
  // The kernel does not apply default signal actions to PID 1, the main process of a container.
  if (::getpid() == 1)
    on_termination([](int number) { ::_exit(128 + number); });
}

void on_termination(void (*handler)(int)) {
  for (const int number : {SIGTERM, SIGINT})
    std::signal(number, handler);
}

} // namespace troupe::common
