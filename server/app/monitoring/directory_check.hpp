#pragma once
// Looks for damage in the data directory of a running node, which otherwise reads it only when it starts.

#include "actors/disk/file_system.hpp"

#include <chrono>
#include <map>
#include <string>

namespace troupe::app {

/// A text that changes with a file's contents or permissions. Follows symbolic links. Empty if there is no
/// such file.
std::string file_stamp(const std::string& path);

/// Unlike `disk::recover`, it needs less than a megabyte, and reads a file again only after a change.
class directory_check {
 public:
  explicit directory_check(std::string path) : path_(std::move(path)) {}

  /// Checks that all files are there, and reads those that are due. The node changes them meanwhile, so only
  /// an error that the next call repeats is real.
  /// @param has_snapshot  the node has taken or loaded one
  /// @throws disk_error
  void run(bool has_snapshot);

 private:
  using clock = std::chrono::steady_clock;

  struct known_file {
    std::string stamp;      ///< at the last call of `run`
    std::string read_stamp; ///< when it was last read
    clock::time_point read_at = clock::now();
    std::string error; ///< of the last reading
    bool is_damaged = false;
  };

  void read_due_files(disk::file_system& files, const std::string& active_segment);
  void read_file(disk::file_system& files, const std::string& name, bool is_active);

  std::string path_;
  std::map<std::string, known_file> files_; ///< the segments and snapshots
  clock::time_point paused_until_;          ///< limits the rate of reading
};

} // namespace troupe::app
