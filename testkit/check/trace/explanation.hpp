#pragma once
// Explains a failed run from its messages alone, without knowing the replicas' protocol.

#include "testkit/trace/reader.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::trace {

/// One sentence of an explanation.
struct fact {
  std::string text;
  std::uint64_t event = 0;    ///< the record that shows it; 0 if no single one does
  bool is_at_arrival = false; ///< it is about the arrival of that message, and not about its sending
};

/// Says in a few sentences what led to the first violation, in the order of time. Returns
/// nothing if the trace has no violation, or no message bodies.
std::vector<fact> explain_failure(const timeline& timeline);

/// One indented line per fact, which ends with the id of its record.
std::string format_facts(const std::vector<fact>& facts);

} // namespace troupe::trace
