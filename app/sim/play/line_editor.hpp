#pragma once

#include <memory>
#include <string>

namespace troupe::sim {

/// Reads lines from the terminal on standard input, with libedit's history and Emacs keys. Ctrl-C discards a
/// line. Without libedit, or without a locale for UTF-8, only the terminal's own editing is available.
class line_editor {
 public:
  /// Returns the line with its newline, or "" after Ctrl-D or at the end of the input.
  std::string read(const std::string& prompt);

 private:
  class session;
  std::shared_ptr<session> session_; ///< created by the first `read`
};

} // namespace troupe::sim
