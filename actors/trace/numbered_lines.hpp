#pragma once
// Prints records for a trace file. Each has the number of its line, from which a reader can tell that lines
// are missing or repeated. Ids cannot show that, because a message that is never handled has an id too.

#include "actors/trace/recorder.hpp"

namespace troupe::trace {

/// Precedes the number, which is the last member of its line.
inline constexpr std::string_view line_member = R"(,"line":)";

/// Prints the records of one file, in as many parts as needed.
class numbering_printer {
 public:
  /// Appends a JSON line to `lines` for each of the binary records.
  void print(std::string_view records, std::string& lines);

 private:
  std::uint64_t last_line_ = 1; ///< at first the header's
};

/// The text of a whole trace file.
std::string format_file(const header& metadata, std::string_view records);

} // namespace troupe::trace
