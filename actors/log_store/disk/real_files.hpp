#pragma once

#include "actors/log_store/disk/file_system.hpp"

#include <map>

namespace troupe::disk {

/// A directory accessed through POSIX calls. A lock file restricts it to one writing process.
class real_files : public file_system {
 public:
  enum class access {
    own, ///< creates the directory if necessary, and locks it
    look ///< takes no lock: a log opened this way must only be read
  };
  real_files(std::string directory, access how);
  ~real_files() override;

  /// Whether another process held the lock when the directory was opened.
  bool is_owned_by_another() const { return owned_by_another_; }
  real_files(const real_files&) = delete;
  real_files& operator=(const real_files&) = delete;

  /// Makes this directory's own name durable.
  void sync_parent();

  /// Skips the lock file, hidden entries, and those that platforms put on a volume, such as `lost+found`.
  std::vector<std::string> list() override;
  std::string read(const std::string& name) override;
  void create(const std::string& name, std::size_t reserved_bytes) override;
  void write(const std::string& name, std::size_t offset, std::string_view bytes) override;
  void truncate(const std::string& name, std::size_t bytes) override;
  void sync(const std::string& name) override;
  void rename(const std::string& from, const std::string& to) override;
  void move_into(const std::string& subdirectory, const std::string& name) override;
  void remove(const std::string& name) override;
  void sync_directory() override;
  std::string path_of(const std::string& name) const override { return directory_ + '/' + name; }

 private:
  struct open_file {
    int descriptor;
    std::size_t reserved_bytes = 0;
    std::size_t filled_bytes = 0; ///< space past this offset is preallocated but unwritten
  };

  void make_directory();
  void lock();
  void look_for_owner();
  /// Opens a regular file. Rejects other file types, without blocking on a FIFO.
  int open_file_descriptor(const std::string& name, int flags);
  /// Returns the cached descriptor, or opens and caches one.
  open_file& open_to_write(const std::string& name);
  open_file& keep_open(const std::string& name, open_file file);
  void put(const std::string& name, int descriptor, std::size_t offset, std::string_view bytes) const;
  /// Throws if the open file has been unlinked.
  void require_name(const std::string& name, int descriptor) const;
  void forget(const std::string& name);
  [[noreturn]] void fail(const std::string& name) const;

  std::string directory_;
  int directory_descriptor_ = -1;
  int lock_ = -1;
  bool owned_by_another_ = false;
  std::map<std::string, open_file> open_;
};

} // namespace troupe::disk
