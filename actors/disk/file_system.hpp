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

/// An I/O error. `what()` is one line with the path and the cause, such as "Input/output error".
struct disk_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// The volume or the user's quota has no room. A write may have been applied in part, but earlier data is
/// intact, so the operation can be repeated. A sync never throws this: its failure may have lost data.
struct disk_full : disk_error {
  using disk_error::disk_error;
};

/// A file cannot be opened now, because the process or the system has no descriptor or no memory for it.
/// Nothing is lost, and freeing disk space would not help.
struct resource_shortage : disk_error {
  using disk_error::disk_error;
};

/// The free space of a storage that has no limit.
inline constexpr std::uint64_t unlimited_bytes = UINT64_MAX;

/// An open file, which stays usable when it is renamed or removed. Reads are thread-safe.
class file {
 public:
  virtual ~file() = default;
  /// Returns fewer bytes only at the end of the file.
  virtual std::string read(std::uint64_t offset, std::size_t bytes) const = 0;
  /// `write` and `sync` need a file from `file_system::open_new`.
  virtual void write(std::uint64_t offset, std::string_view bytes) = 0;
  virtual void sync() = 0;
};

/// One directory. A crash may lose any subset of the unsynced writes, creations, renames and removals. All
/// operations throw disk_error, after which the state on disk is unknown unless it is a disk_full.
class file_system {
 public:
  virtual ~file_system() = default;

  /// The names of all files, sorted.
  virtual std::vector<std::string> list() = 0;
  virtual std::string read(const std::string& name) = 0;

  /// Opens an existing file. `open`, `open_new` and `discard` may be called on any thread.
  virtual std::unique_ptr<file> open(const std::string& name) = 0;
  /// Like `open`, for a thread that must not block. Returns null where `open` would wait.
  virtual std::unique_ptr<file> try_open(const std::string& name) { return open(name); }
  /// Creates or replaces an empty file.
  virtual std::unique_ptr<file> open_new(const std::string& name) = 0;
  /// Deletes a file from `open_new`. Does nothing if it does not exist, or if deleting it needs space.
  virtual void discard(const std::string& name) = 0;

  /// Creates or replaces a file of `reserved_bytes` zeros, preallocated if the file system supports it.
  virtual void create(const std::string& name, std::size_t reserved_bytes) = 0;
  /// Writes `bytes` at `offset`. The file must exist.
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

  /// A number that no client can predict.
  virtual std::uint64_t random_key() = 0;

  // ---- space. These may be called on any thread, and do not throw.

  /// The bytes that this user can still allocate, or `unlimited_bytes` if that is unknown.
  virtual std::uint64_t free_bytes() = 0;
  /// The size of the removed files that are retained, and that `drop_history` can delete.
  virtual std::uint64_t history_bytes() { return 0; }
  /// Deletes the oldest retained files until they add up to `bytes`. Returns whether it deleted any.
  virtual bool drop_history(std::uint64_t /*bytes*/) { return false; }
  /// Drops history until `bytes` are free, if possible. Returns the free bytes.
  std::uint64_t make_room(std::uint64_t bytes) {
    const auto free = free_bytes();
    return free < bytes && drop_history(bytes - free) ? free_bytes() : free;
  }

  /// The file's path, as shown in error messages.
  virtual std::string path_of(const std::string& name) const = 0;

  /// Makes all names durable, and makes reads return only what is durable. A sync alone does neither if an
  /// earlier one has failed, even in another process: Linux then keeps the data readable, but never writes
  /// it. Works on a full disk.
  virtual void flush_cache() = 0;
};

} // namespace troupe::disk
