#pragma once

#include "app/program.hpp"
#include "app/sim/system/watchdog.hpp"

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

namespace troupe::sim {

/// A unique temporary directory, removed recursively on destruction, or by the watchdog if this process is
/// killed.
class scratch_directory {
 public:
  /// Throws std::system_error if the directory cannot be created.
  explicit scratch_directory(const watchdog& guard) : guard_(guard) {
    auto name = (app::temp_directory_path() / "troupe-XXXXXX").string();
    if (!::mkdtemp(name.data()))
      throw std::system_error(errno, std::generic_category(), name);
    path_ = name;
    guard_.add(name);
  }
  scratch_directory(const scratch_directory&) = delete;
  scratch_directory& operator=(const scratch_directory&) = delete;
  ~scratch_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
    guard_.remove(path_.string());
  }
  const std::filesystem::path& path() const { return path_; }

 private:
  const watchdog& guard_;
  std::filesystem::path path_;
};

} // namespace troupe::sim
