#pragma once
// Human-readable formatting of operations and counterexamples.

#include "testkit/check/history/linearizable.hpp"

namespace troupe::history {

/// Formats input and output: `put "1"`, `get -> "1"`, `cas "1" -> "2", not applied`.
std::string format_operation(const operation& op);

/// Identifies an operation: `the get of client 3 (line 7)`.
std::string name_of(const operation& op);

/// Formats an operation with its origin: `get -> "1" of client 3 (line 7)`.
std::string format_with_origin(const operation& op);

/// The unit of a history's timestamps.
enum class time_unit { counter, line_numbers };

/// Formats the message and an ASCII timeline of the conflicting operations. Every line ends with a newline.
std::string describe(const counterexample& example, time_unit unit);

} // namespace troupe::history
