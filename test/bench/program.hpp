#pragma once
// The entry point and the CSV output that all benchmarks share.

#include "app/command_line.hpp"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fmt/format.h>
#include <fstream>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace troupe::bench {

/// Runs a benchmark. Returns exit code 0, or 2 after printing a one-line error. Output is line-buffered, so
/// that rows appear immediately even through a pipe.
inline int run(const std::string& name, const std::function<void()>& measure) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  return app::run_program(name, 2, [&] {
    measure();
    return 0;
  });
}

/// CSV output for scripts/plot. Opened before measuring, to fail early: throws usage_error if the file is not
/// writable.
class csv_file {
 public:
  /// @param path  empty disables the output
  csv_file(std::string path, std::string_view header) : path_(std::move(path)) {
    if (!path_.empty())
      file_.open(path_);
    add(header);
  }
  void add(std::string_view row) {
    if (!path_.empty() && !(file_ << row << '\n').flush())
      throw app::usage_error(fmt::format("{}: {}", path_, std::strerror(errno)));
  }

 private:
  std::string path_;
  std::ofstream file_;
};

} // namespace troupe::bench
