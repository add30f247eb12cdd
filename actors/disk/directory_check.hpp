#pragma once
// Looks for damage in the data directory of a running node, which otherwise reads it only when it starts.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace troupe::disk {

/// A text that changes with a file's contents or permissions. Follows symbolic links. Empty if there is no
/// such file.
std::string file_stamp(const std::string& path);

/// Passes on only what a check finds twice in a row, because a file may be in the middle of being replaced.
template <class Finding>
class confirmed_finding {
 public:
  /// Returns whether this finding is confirmed, and differs from the last one that was.
  bool update(const Finding& found) {
    return std::exchange(previous_, found) == found && std::exchange(confirmed_, found) != found;
  }

 private:
  Finding previous_{}, confirmed_{};
};

/// Unlike `recover`, it needs less than a megabyte, and reads a file again only after a change.
class directory_check {
 public:
  explicit directory_check(std::string path) : path_(std::move(path)) {}

  /// Checks that all files are there, and that none was damaged when it was read. The node changes them
  /// meanwhile, so only an error that the next call repeats is real.
  /// @param has_snapshot  the node has taken or loaded one
  /// @throws disk_error
  void run(bool has_snapshot) const;

  /// Waits for a second, and may call `run`. Returns false to stop the reading.
  using pause_function = std::function<bool()>;
  /// Reads the files that have changed, with pauses that limit the rate. Call it once per second.
  void read_due_files(const pause_function& pause);

 private:
  using clock = std::chrono::steady_clock;

  struct known_file {
    std::string stamp;      ///< at the last call of `read_due_files`
    std::string read_stamp; ///< when it was last read
    clock::time_point changed_at;
    clock::time_point read_at = clock::now();
    std::string error; ///< of the last reading
    bool is_damaged = false;
  };

  static constexpr std::int64_t bytes_per_second = 4'000'000;
  static constexpr std::int64_t max_burst_bytes = 16 * bytes_per_second;

  void read_file(const std::string& name, bool is_active, const pause_function& pause);

  std::string path_;
  std::map<std::string, known_file> files_;      ///< the segments and snapshots
  std::int64_t allowed_bytes_ = max_burst_bytes; ///< until the next pause
};

} // namespace troupe::disk
