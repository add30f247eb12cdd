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

/// Whether closing the file would succeed. NFS and FUSE may report a failed write only then, also after a
/// sync. It closes a copy of the descriptor, after which a mounted bucket may refuse further writes. Sets
/// `errno` if it returns false. Without a descriptor for the copy, it knows of no failure.
inline bool would_close(int descriptor) {
  return retry_on_eintr([&] {
           const int copy = ::fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
           return copy < 0 ? 0 : ::close(copy);
         }) == 0;
}

} // namespace troupe
