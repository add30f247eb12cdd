#pragma once
// Keeps a node's files and sockets away from the descriptors 0 to 2.

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

namespace troupe {

/// Returns the descriptor, or replaces it by a higher one. Passes -1 on, and `errno` with it.
/// If the program has closed its standard error, a file could get that number, and what the program prints.
inline int above_standard_streams(int descriptor) {
  if (descriptor < 0 || descriptor > STDERR_FILENO)
    return descriptor;
  const int moved = ::fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int error = errno;
  ::close(descriptor);
  errno = error;
  return moved;
}

} // namespace troupe
