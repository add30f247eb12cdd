#pragma once
// Parses the lines of a trace file. Private to this folder.

#include "testkit/trace/reader.hpp"

namespace troupe::trace {

/// Sets the file's metadata. Throws read_error if the line is no header, or one of an unsupported version.
void parse_header(std::string_view line, recording& file);

struct parsed_lines {
  std::vector<trace_record> records; ///< their `line` is 0 unless the file states it
  std::size_t blank_lines = 0;       ///< before the error
  std::string error;                 ///< what is wrong with the line after these records; empty at the end
};

/// Parses records up to the first corrupt line. Only a whole record can do without its newline.
parsed_lines parse_lines(std::string_view lines);

} // namespace troupe::trace
