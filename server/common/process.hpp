#pragma once

#include <sys/resource.h>

#include <cstdint>
#include <optional>

namespace troupe::common {

/// Sets the umask and the signal actions that both programs need. Call it first in main().
void prepare_process();

/// Sets the handler of SIGTERM and SIGINT.
void on_termination(void (*handler)(int));

/// The limit on this process's data (`ulimit -d`) in bytes, if there is one. Does not allocate.
inline std::optional<std::uint64_t> process_data_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_DATA, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
    return std::nullopt;
  return limit.rlim_cur;
}

} // namespace troupe::common
