#pragma once
// Crash-safe creation of files and directories outside the log. All functions throw disk_error with the path.

#include "actors/disk/posix_file_system.hpp"

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::disk {

/// Where a tool writes its result. Unlike a node's data directory, it may be on a file system that cannot
/// sync directories: the files are still synced, and nothing has been acknowledged to a client.
class output_directory final : public posix_file_system {
 public:
  using posix_file_system::finish_file;
  using posix_file_system::posix_file_system;
  void sync_directory() override;
};

/// A file that appears whole or not at all, and never replaces another. Until then, its name ends with
/// `.unfinished-` and a number. It has mode 0600.
class new_file {
 public:
  /// Also throws if the path exists.
  explicit new_file(const std::filesystem::path& path);
  /// Deletes the file, unless it has been published.
  ~new_file();
  new_file(const new_file&) = delete;
  new_file& operator=(const new_file&) = delete;

  /// Syncs now and then, so that no backlog of dirty pages delays the syncs of a log.
  void append(std::string_view bytes);
  /// Syncs and closes the file, and gives it its name.
  void publish();

 private:
  std::filesystem::path path_;
  output_directory directory_;
  std::string temporary_name_;
  std::uint64_t size_ = 0, synced_size_ = 0;
};

/// Opens a regular file or a pipe for reading. What is read of a pipe stays in memory.
std::unique_ptr<file> open_existing_file(const std::filesystem::path& path);

/// Whether `directory` is absent, or contains only entries that posix_file_system::list() skips.
bool is_absent_or_empty(const std::string& directory);

/// The directories that contain `path`, without symbolic links.
std::vector<std::filesystem::path> ancestors_of(const std::string& path);

/// Creates `directory` and its missing parents with mode 0700, and syncs their directory entries.
void create_private_directories(const std::filesystem::path& directory);

/// Creates or atomically replaces a file, and syncs it and its directory. It has mode 0600 from the start.
void write_private_file(const std::filesystem::path& path, std::string_view bytes);

/// The temporary directory of `publish_data_directory` for an absent `directory`, which does not end with a
/// slash. What an earlier call has left there is removed.
std::string staging_path_of(const std::string& directory);

/// Creates a data directory so that, after a crash, it is either complete or has no identity file.
/// @param directory  absent or empty; may be a mount point
/// @param populate   writes and syncs the files in the temporary directory that it is given, which is removed
///   if it throws
void publish_data_directory(const std::string& directory,
                            const std::function<void(const std::string&)>& populate);

} // namespace troupe::disk
