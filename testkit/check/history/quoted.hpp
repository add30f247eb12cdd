#pragma once
// Escapes untrusted strings for display.

#include <string>
#include <string_view>

namespace troupe::history {

/// Escapes quotes, control characters and invalid UTF-8. Elides the middle of text longer than `max_bytes`.
std::string printable(std::string_view text, std::size_t max_bytes = 60);

/// Like printable(), in double quotes. Adds the length if the text was elided.
std::string quote(std::string_view text, std::size_t max_bytes = 60);

} // namespace troupe::history
