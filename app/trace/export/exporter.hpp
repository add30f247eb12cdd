#pragma once
// Converts traces for other tools. The formats are described in docs/debugging.md.

#include "testkit/trace/reader.hpp"

#include <memory>
#include <stdexcept>
#include <string>

namespace troupe::trace {

/// Converts records one at a time, so a trace need not fit in memory. Output is appended to a string that the
/// caller may drain at any time.
class exporter {
 public:
  virtual ~exporter() = default;
  /// Precondition: causes are added before their effects, or not at all (see reorder_buffer.hpp).
  virtual void add(const trace_record& record) = 0;
  /// Call after the last record.
  virtual void finish() = 0;
};

/// The target format cannot represent the trace. `what()` is a one-line message.
struct export_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Trace Event Format JSON, for Perfetto and chrome://tracing.
/// @param origin  the start of the run, in ns, which becomes the time 0
std::unique_ptr<exporter> to_perfetto(std::string& out, std::int64_t origin);
/// The client history, as input for `troupe-check history`. Throws export_error.
std::string to_history(const timeline& run);

} // namespace troupe::trace
