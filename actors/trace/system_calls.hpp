#pragma once
// System calls that network and FUSE file systems can interrupt or delay.

#include "actors/trace/standard_streams.hpp"

#include <fcntl.h>

#include <cerrno>

namespace troupe {

/// Repeats a system call that a signal has interrupted. `SA_RESTART` does not cover all file systems.
template <class Call>
auto retry_on_eintr(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR)
    result = call();
  return result;
}

/// Like `openat`, but never waits for the other end of a FIFO. A new file has mode 0600.
/// @param awaits_lease  whether to wait until a file server has given up its lease on the file, for which the
///   kernel sets a deadline (fcntl(2), "Leases"). Otherwise that fails with `EWOULDBLOCK`.
inline int open_private(int directory, const char* path, int flags, bool awaits_lease = true) {
  const auto open = [&](int blocking) {
    return retry_on_eintr([&] { return ::openat(directory, path, flags | O_CLOEXEC | blocking, 0600); });
  };
  const int descriptor = open(O_NONBLOCK);
  return above_standard_streams(descriptor < 0 && errno == EWOULDBLOCK && awaits_lease ? open(0)
                                                                                       : descriptor);
}

} // namespace troupe
