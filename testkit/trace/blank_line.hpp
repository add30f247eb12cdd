#pragma once

#include <string_view>

namespace troupe::trace {

/// An editor may have added such a line to a trace. Every reader skips it.
inline bool is_blank(std::string_view line) { return line.find_first_not_of(" \t\r\n") == line.npos; }

} // namespace troupe::trace
