#pragma once
// Quotes untrusted bytes for another program's parser. quote.hpp does it for people, and `json_writer` for
// JSON.

#include <string>
#include <string_view>

namespace troupe {

/// One word of a command to paste, which a POSIX shell turns back into these bytes. It is `printable`, and
/// has quotes only if it needs them. A final newline needs a shell that knows `$'...'`, such as Bash.
std::string shell_word(std::string_view word);

/// The value of a Prometheus label, with its quotes. Prometheus reads it as the `printable` text.
std::string label_value(std::string_view text);

} // namespace troupe
