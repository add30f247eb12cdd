#pragma once
// Human-readable formatting of operations and counterexamples.

#include "testkit/check/history/linearizable.hpp"

namespace troupe::history {

/// Formats input and output: `put "1"`, `get -> "1"`, `cas "1" -> "2", not applied`.
std::string what_happened(const operation& o);

/// Identifies an operation: `the get of client 3 (line 7)`.
std::string name_of(const operation& o);

/// Combines both: `get -> "1" of client 3 (line 7)`.
std::string account_of(const operation& o);

/// The unit of a history's timestamps.
enum class clock { counter, line_numbers };

/// Formats the message and an ASCII timeline of the conflicting operations. Every line ends with a newline.
std::string describe(const explanation& what, clock times);

} // namespace troupe::history
