#pragma once
// A replica's trace: written to a file with --trace, otherwise kept in a ring buffer.

#include "actors/trace/recorder.hpp"
#include "app/replica/arguments.hpp"

#include <string>

namespace troupe::app {

class tracing {
 public:
  /// @throws std::runtime_error if the trace file cannot be written
  explicit tracing(const replica_arguments& args);

  /// Null if tracing is disabled.
  trace::recorder* recorder() { return enabled_ ? &recorder_ : nullptr; }

  /// The trace file; empty if there is none.
  std::string path() const { return file_ ? file_->path() : ""; }

  /// Writes buffered records to disk. Returns a log message with the file name or the error.
  std::string dump();
  /// Records an invariant violation just before the process exits.
  void record_violation(const std::string& message);
  /// Completes the trace on a clean shutdown. Returns an error message, or an empty string on success.
  std::string finish();

 private:
  std::string id_;
  bool enabled_;
  trace::header header_;
  std::optional<trace::file_sink> file_;
  trace::ring_sink ring_;
  trace::recorder recorder_;
  int dump_count_ = 0;
};

} // namespace troupe::app
