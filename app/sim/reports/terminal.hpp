#pragma once
// Log lines on stderr, followed by a progress line if stderr is a terminal.

#include "protocol/types.hpp"

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>

namespace troupe::sim {

/// True if the descriptor is a terminal and NO_COLOR is not set.
bool use_colour(int descriptor);

struct run_progress {
  std::string scenario;
  duration elapsed{0};
  duration total{0};
  replica_id leader;
};

/// Thread-safe.
class terminal {
 public:
  /// @param runs  total number of planned runs
  explicit terminal(std::size_t runs);
  /// Clears the progress line.
  ~terminal();
  terminal(const terminal&) = delete;
  terminal& operator=(const terminal&) = delete;

  bool is_interactive() const { return interactive_; }
  /// Prints a line. `dim` is used for replica output.
  void line(const std::string& text, bool dim = false);
  /// Updates one run's progress; shown only on a terminal.
  void progress(std::size_t run, const run_progress& state);
  void finished(std::size_t run);
  /// Counts a finished virtual run. These are too short for their own progress bar.
  void count(bool passed);
  /// Replaces the progress line with this text.
  void show(std::string text);
  /// Removes the progress line for good, so that the caller can print to standard output.
  void end_progress();

 private:
  std::string status() const;
  std::string bar(const run_progress& state) const;
  std::string counts() const;
  void draw();
  void clear_progress();

  std::mutex mutex_;
  bool interactive_;
  bool colour_;
  bool drawn_ = false;
  std::size_t runs_;
  std::size_t done_ = 0;
  std::map<std::size_t, run_progress> active_;
  std::size_t failed_ = 0;
  bool counting_ = false;
  std::string text_; ///< set by `show`
  std::chrono::steady_clock::time_point start_time_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point last_redraw_;
};

} // namespace troupe::sim
