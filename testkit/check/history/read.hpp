#pragma once
// Parses the three history formats specified in docs/histories.md.

#include "troupe/testkit/check/history/history.hpp"

#include <stdexcept>

namespace troupe::history {

enum class format {
  troupe, ///< native format: one JSON object per operation
  jepsen, ///< Jepsen log of a single register: one line per invocation or completion
  edn     ///< registers or a map of strings: one EDN map per invocation or completion
};

/// The --format name: troupe, jepsen, edn.
std::string_view to_string(format file_format);

/// A parse error. `what()` is a single printable line.
struct read_error : std::runtime_error {
  read_error(std::size_t line_number, const std::string& reason)
      : std::runtime_error(reason), line(line_number) {}
  std::size_t line; ///< 1-based
};

/// Detects the format from the first operation.
std::optional<format> detect_format(std::string_view text);

/// Parses a whole file, detecting the format if none is given. The jepsen and edn formats use line numbers as
/// timestamps. Throws read_error if the input is malformed or has no operations.
operations read(std::string_view text, std::optional<format> file_format = std::nullopt);

} // namespace troupe::history
