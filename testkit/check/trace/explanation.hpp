#pragma once
// Explains a failed run from its messages alone, without knowing the replicas' protocol.

#include "actors/trace/reader.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::trace {

/// One sentence of an explanation.
struct finding {
  std::string text;
  std::uint64_t event = 0; ///< the record that shows it; 0 if no single one does
  bool is_guess = false;   ///< an interpretation, as opposed to something that the trace proves
};

/// Says in a few sentences what led to the first violation: facts in the order of time, then guesses. Returns
/// nothing if the trace has no violation, or no message bodies.
std::vector<finding> explain_failure(const timeline& timeline);

/// One indented line per finding, which ends with the id of its record.
std::string format_findings(const std::vector<finding>& findings);

} // namespace troupe::trace
