#pragma once
// Ownership of POSIX file descriptors.

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

namespace troupe {

/// Owns a file descriptor, or none, and closes it when it is destroyed or assigned to.
///
/// Only `close_checked` changes `errno`, so a caller may drop a descriptor between a failed call and its
/// report. No function allocates, so the child of a `fork` may call them.
class file_descriptor {
 public:
  file_descriptor() = default;
  /// Takes the result of a call such as `open`. If that has failed, `is_open` is false.
  explicit file_descriptor(int descriptor) noexcept : descriptor_(descriptor) {}
  file_descriptor(file_descriptor&& other) noexcept : descriptor_(other.release()) {}
  file_descriptor& operator=(file_descriptor&& other) noexcept {
    const int taken = other.release(); // first, in case `other` is this object
    close();
    descriptor_ = taken;
    return *this;
  }
  ~file_descriptor() { close(); }

  int get() const { return descriptor_; }
  bool is_open() const { return descriptor_ >= 0; }
  /// Returns the descriptor, which the caller then has to close.
  [[nodiscard]] int release() noexcept { return std::exchange(descriptor_, -1); }

  /// Ignores errors. To finish a file that has been written, call `close_checked`.
  void close() noexcept {
    const int error = errno;
    static_cast<void>(close_checked());
    errno = error;
  }
  /// Returns false and sets `errno` on an error. NFS and FUSE may report a failed write only here. Linux
  /// frees the descriptor in any case, also after `EINTR`, so the call is never repeated.
  [[nodiscard]] bool close_checked() noexcept { return !is_open() || ::close(release()) == 0; }

 private:
  int descriptor_ = -1;
};

inline void set_nonblocking(const file_descriptor& file) {
  ::fcntl(file.get(), F_SETFL, ::fcntl(file.get(), F_GETFL) | O_NONBLOCK);
}

struct pipe_ends {
  file_descriptor read;
  file_descriptor write;
};

/// Creates a close-on-exec pipe. Throws std::system_error.
inline pipe_ends make_pipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0)
    throw std::system_error(errno, std::generic_category(), "pipe");
  return {file_descriptor(ends[0]), file_descriptor(ends[1])};
}

} // namespace troupe
