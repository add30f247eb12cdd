#pragma once

#include "actors/trace/recorder.hpp"

namespace troupe::testkit {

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
