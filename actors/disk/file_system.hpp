#pragma once
// The file operations that the log needs. Implemented by posix_file_system, and by a simulated disk in
// testkit/ that injects lost writes, torn writes and ignored syncs.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::disk {

/// An I/O error. `what()` is one line with the path and the cause, such as "No space left on device".
struct disk_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// An open file, which stays usable when it is renamed or removed. Reads are thread-safe.
class file {
 public:
  virtual ~file() = default;
  /// Returns fewer bytes only at the end of the file.
  virtual std::string read(std::uint64_t offset, std::size_t bytes) const = 0;
  /// These two need a file from `file_system::open_new`.
  virtual void write(std::uint64_t offset, std::string_view bytes) = 0;
  virtual void sync() = 0;
};

/// One directory. A crash may lose any subset of the unsynced writes, creations, renames and removals. All
/// operations throw disk_error, after which the state on disk is unknown.
class file_system {
 public:
  virtual ~file_system() = default;

  /// The names of all files, sorted.
  virtual std::vector<std::string> list() = 0;
  virtual std::string read(const std::string& name) = 0;

  /// Unlike the other operations, these two may be called on any thread.
  virtual std::unique_ptr<file> open(const std::string& name) = 0;
  /// Creates or replaces an empty file.
  virtual std::unique_ptr<file> open_new(const std::string& name) = 0;

  /// Creates or replaces a file of `reserved_bytes` zeros, preallocated if the file system supports it.
  virtual void create(const std::string& name, std::size_t reserved_bytes) = 0;
  /// The file must exist.
  virtual void write(const std::string& name, std::size_t offset, std::string_view bytes) = 0;
  virtual void truncate(const std::string& name, std::size_t bytes) = 0;
  /// Makes the file's contents durable. Its name is durable only after sync_directory().
  virtual void sync(const std::string& name) = 0;
  /// Atomically replaces `to`.
  virtual void rename(const std::string& from, const std::string& to) = 0;
  /// Renames a file into a subdirectory, which is created if necessary.
  virtual void move_into(const std::string& subdirectory, const std::string& name) {
    rename(name, subdirectory + '/' + name);
  }
  virtual void remove(const std::string& name) = 0;
  virtual void sync_directory() = 0;

  /// The file's path, as shown in error messages.
  virtual std::string path_of(const std::string& name) const = 0;
};

} // namespace troupe::disk
