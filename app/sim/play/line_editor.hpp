#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// Reads lines from the terminal on standard input. Up and Down recall earlier lines, Backspace erases a
/// character, and Ctrl-C or Ctrl-U the line. Other control keys do nothing.
class line_editor {
 public:
  /// Returns the line with its newline, or "" after Ctrl-D or at the end of the input.
  std::string read(std::string_view prompt);

 private:
  std::vector<std::string> history_;
};

} // namespace troupe::sim
