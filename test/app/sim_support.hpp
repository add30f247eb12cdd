#pragma once
// Helpers for running troupe-sim and other programs as subprocesses.

#include <chrono>
#include <filesystem>
#include <fstream>
#include <rapidjson/document.h>
#include <set>
#include <sstream>
#include <string>
#include <sys/types.h>
#include <thread>
#include <utility>
#include <vector>

namespace troupe::test {

namespace fs = std::filesystem;

/// Generous, so that only a failing test reaches it.
inline constexpr std::chrono::seconds wait_timeout(30);

/// Polls until `condition` holds. Returns false on timeout.
template <class Condition>
bool eventually(Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + wait_timeout;
  while (std::chrono::steady_clock::now() < deadline) {
    if (condition())
      return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return condition();
}

/// A temporary directory, removed on destruction.
class scratch_dir {
 public:
  scratch_dir();
  scratch_dir(const scratch_dir&) = delete;
  scratch_dir& operator=(const scratch_dir&) = delete;
  ~scratch_dir();

  std::string path(const std::string& name) const { return (path_ / name).string(); }
  /// Writes a file and returns its path.
  std::string write(const std::string& name, const std::string& text) const;
  /// Returns the path of a symlink to the faulty replica whose name selects `fault`.
  std::string replica(const std::string& fault) const;

 private:
  fs::path path_;
};

/// Files for stdin and stdout: absolute, or relative to the temporary directory.
struct redirections {
  std::string in = "/dev/null";
  std::string out = "out";
};

struct process_result {
  int status = 0; ///< the exit status, or 1000 + signal
  std::string out;
  std::string err;
};

std::string contents(const std::string& path);

/// Starts a program in the directory. Its stderr goes to the file `err` there.
pid_t start_process(const scratch_dir& dir, const std::vector<std::string>& args,
                    const redirections& redirects = {});
/// Like start_process, but waits for the program to exit.
process_result run_process(const scratch_dir& dir, const std::vector<std::string>& args,
                           const redirections& redirects = {});

/// A running troupe-sim.
class simulator {
 public:
  simulator(const scratch_dir& dir, const std::vector<std::string>& arguments);
  simulator(const simulator&) = delete;
  simulator& operator=(const simulator&) = delete;
  ~simulator();

  /// Waits until `count` replicas have logged their start. Returns their process group IDs.
  std::vector<pid_t> await_replicas(std::size_t count) const;
  void signal(int number) const;
  /// Waits for the process. Returns the exit status, or 1000 + signal.
  int wait();
  std::string out() const { return read(out_); }
  std::string err() const { return read(err_); }

 private:
  static std::string read(const std::string& path);
  std::string out_;
  std::string err_;
  pid_t pid_ = -1;
};

/// Output and JSON report of a finished troupe-sim.
struct sim_result {
  int status = 0;
  std::string out;
  std::string err;
  rapidjson::Document report;

  const rapidjson::Value& run(rapidjson::SizeType number = 0) const { return report["runs"][number]; }
  /// The replica errors of the first run, each as "REPLICA KIND".
  std::set<std::string> errors() const;
  /// Whether a failed check of the first run contains `part`.
  bool failed(const std::string& part) const;
};

sim_result simulate(const scratch_dir& dir, std::vector<std::string> arguments);

/// Waits until all processes in these groups have exited. Returns false on timeout.
bool wait_for_groups(const std::vector<pid_t>& groups);

} // namespace troupe::test
