#pragma once
// Reads the report of an uncaught exception, as Python, Go, Rust, Java, Ruby and Node.js print it.

#include <string>
#include <string_view>
#include <vector>

namespace troupe::diagnosis {

/// A member is empty if the output does not show it.
struct reported_error {
  std::string text;               ///< such as `KeyError: 'x'`
  std::string kind;               ///< the text without what differs from case to case
  std::string place;              ///< `file:line` of the innermost frame outside the language's library
  std::vector<std::string> lines; ///< the part of the output that is worth showing
};

/// Finds the last error in the lines. All results are printable.
reported_error read_error(const std::vector<std::string>& output);

/// Whether the line begins the report of an exception that has ended a thread.
bool reports_dead_thread(std::string_view line);

} // namespace troupe::diagnosis
