#pragma once

#include "actors/disk/file_system.hpp"
#include "actors/system/file_descriptor.hpp"

#include <functional>
#include <map>
#include <optional>

namespace troupe::disk {

/// The file system has no way to make the names in a directory durable, as on SMB and some FUSE mounts.
struct directory_sync_unsupported : disk_error {
  using disk_error::disk_error;
};

/// A directory accessed through POSIX calls. A lock file restricts it to one writing process.
class posix_file_system : public file_system {
 public:
  enum class access {
    exclusive, ///< creates the directory if necessary, and locks it
    unlocked   ///< takes no lock: a log opened this way must only be read
  };
  posix_file_system(std::string directory, access mode);
  ~posix_file_system() override;

  /// Whether another process held the lock when the directory was opened.
  bool is_locked_by_other_process() const { return locked_by_other_process_; }
  posix_file_system(const posix_file_system&) = delete;
  posix_file_system& operator=(const posix_file_system&) = delete;

  /// Makes this directory's own name durable.
  void sync_parent();

  /// What to do in a `resource_shortage`. The functions are called on the thread that opens the file.
  struct shortage_policy {
    /// Receives the error of each attempt.
    std::function<void(const std::string&)> report;
    /// Blocks until the next attempt. Returns false to throw the error instead.
    std::function<bool()> wait;
  };
  /// Makes all operations wait out a shortage, which then looks like a slow disk. No caller needs to be able
  /// to repeat its work. Call it before another thread uses this object.
  void wait_in_shortages(shortage_policy policy) { shortage_policy_ = std::move(policy); }

  /// Skips the lock file, hidden entries, and those that platforms put on a volume, such as `lost+found`.
  std::vector<std::string> list() override;
  std::string read(const std::string& name) override;
  std::unique_ptr<file> open(const std::string& name) override;
  std::unique_ptr<file> try_open(const std::string& name) override;
  std::unique_ptr<file> open_new(const std::string& name) override;
  void discard(const std::string& name) override;
  void create(const std::string& name, std::size_t reserved_bytes) override;
  void write(const std::string& name, std::size_t offset, std::string_view bytes) override;
  void truncate(const std::string& name, std::size_t bytes) override;
  void sync(const std::string& name) override;
  void rename(const std::string& from, const std::string& to) override;
  void move_into(const std::string& subdirectory, const std::string& name) override;
  void remove(const std::string& name) override;
  void sync_directory() override;
  void flush_cache() override;
  std::uint64_t random_key() override;
  std::uint64_t free_bytes() override;
  std::string path_of(const std::string& name) const override { return directory_ + '/' + name; }

 protected:
  /// Closes a file whose contents no longer matter.
  void close_file(const std::string& name);
  /// Closes a file that has been written. Throws if the volume reports only then that a write has failed.
  void finish_file(const std::string& name);

 private:
  struct open_file {
    file_descriptor descriptor;
    std::size_t reserved_bytes = 0;
    std::size_t filled_bytes = 0; ///< space past this offset is preallocated but unwritten
  };

  void make_directory();
  void lock();
  void probe_lock();
  /// Opens an entry of the directory. Returns no descriptor in a shortage that it may not wait out.
  file_descriptor open_entry(const std::string& name, int flags, bool may_wait = true);
  /// The same, but rejects anything but a regular file, without blocking on a FIFO.
  file_descriptor open_file_descriptor(const std::string& name, int flags, bool may_wait = true);
  /// Returns the cached descriptor, or opens and caches one.
  open_file& open_to_write(const std::string& name);
  open_file& open_and_cache(const std::string& name, int flags);
  /// Throws if `finish_file` would for any of them.
  void check_open_files();
  /// Throws if the open file has been unlinked.
  void check_not_unlinked(const std::string& name, int descriptor) const;
  [[noreturn]] void throw_io_error(const std::string& name) const;

  std::string directory_;
  file_descriptor directory_descriptor_;
  file_descriptor lock_;
  bool locked_by_other_process_ = false;
  std::map<std::string, open_file> open_files_;
  std::optional<shortage_policy> shortage_policy_;
};

} // namespace troupe::disk
