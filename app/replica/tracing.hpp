#pragma once
// A replica's trace: written to a file with --trace, otherwise kept in a ring buffer.

#include "actors/trace/recorder.hpp"
#include "app/replica/arguments.hpp"

#include <string>

namespace troupe::app {

class tracing {
 public:
  /// @throws std::runtime_error with one line if the file cannot be written
  explicit tracing(const replica_arguments& a);

  /// Null if tracing is disabled.
  trace::recorder* recorder() { return is_on_ ? &recorder_ : nullptr; }

  /// Writes buffered records to disk. Returns a log message with the file name or the error.
  std::string keep();
  /// Records an invariant violation just before the process exits.
  void note_violation(const std::string& what);
  /// Completes the trace on a clean shutdown. Returns an error message, or an empty string on success.
  std::string end();

 private:
  std::string id_;
  std::string path_;
  bool is_on_;
  trace::header header_;
  std::optional<trace::file> file_;
  trace::ring ring_;
  trace::recorder recorder_;
  int kept_ = 0;
};

} // namespace troupe::app
