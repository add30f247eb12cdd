#pragma once

#include "actors/trace/recorder.hpp"

#include <functional>

namespace troupe::testkit {

/// Returns a function that gives the thread which calls it the current test of this one.
std::function<void()> share_current_test();

/// Creates a new file in the directory `TROUPE_TRACE_DIR`, and returns its path; "" if that variable is not
/// set. Throws `usage_error` if the file cannot be created.
/// @param name  begins the file's name; by default, that of the current test or of the program
std::string create_trace_in_directory(std::uint64_t seed, std::string name = {});
/// Tells the reader of a failure how to see this trace or, if `path` is empty, how to record one.
std::string describe_trace(const std::string& path);

/// The trace that a cluster records because of its option `trace_file`.
class trace_file {
 public:
  /// Creates the file. Throws `usage_error` if that fails.
  trace_file(const std::string& path, std::uint64_t seed, std::size_t replicas, instant start);

  trace::recorder& recorder() { return recorder_; }
  /// Writes what has been recorded. Throws std::runtime_error if any write has failed.
  void flush();

 private:
  trace::file_sink file_;
  trace::recorder recorder_{file_};
};

} // namespace troupe::testkit
