#pragma once
// Runs a program and captures its output.

#include "test/support/temp_directory.hpp"

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <sys/types.h>
#include <vector>

namespace troupe::test {

/// Only reached if a test hangs.
inline constexpr int hang_timeout_ms = 60'000;

/// Polls until `condition` holds. Returns false after `hang_timeout_ms`.
bool eventually(const std::function<bool()>& condition);

/// Sends SIGSTOP to a child, and returns once all its threads have stopped. After the signal alone, they may
/// still run for long enough to answer a request.
void pause_process(pid_t child);

/// Paths are absolute, or relative to the working directory of the process.
struct redirections {
  std::string in = "/dev/null";
  std::string out{}; ///< empty: captured
  int err = -1;      ///< a descriptor; -1: captured
};

struct process_result {
  int status = 0; ///< the exit status, or 1000 plus the number of a fatal signal
  std::string out;
  std::string err;
};

/// A child process. The destructor kills it. Its output goes to files, so it never waits for the test.
class process {
 public:
  explicit process(const std::vector<std::string>& args, const std::string& working_directory = "/",
                   const redirections& redirects = {});
  ~process();
  process(const process&) = delete;
  process& operator=(const process&) = delete;

  pid_t id() const { return pid_; }
  void signal(int number) const;
  bool has_exited();
  /// Waits for the process to exit. Returns its status as in `process_result`.
  int wait();
  process_result finish() { return {wait(), out(), err()}; }

  /// The output so far.
  std::string out() const { return file_contents(output_ / "out"); }
  std::string err() const { return file_contents(output_ / "err"); }
  /// Waits until either output contains `text`. Fails the test if the process exits without printing it.
  void await_output(std::string_view text);

 private:
  void reap(int options);

  temp_directory output_;
  pid_t pid_ = -1;
  std::optional<int> status_;
};

/// Prepends the program to its arguments.
std::vector<std::string> command_line_of(const std::string& program, std::vector<std::string> arguments);

/// Runs a program in the directory, and waits for it.
process_result run_process(const temp_directory& directory, const std::vector<std::string>& args,
                           const redirections& redirects = {});

} // namespace troupe::test
