#pragma once
// Makes untrusted bytes safe to show on one line of a message, a log or a report.

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe {

/// How much of a text a message shows by default, in bytes.
inline constexpr std::size_t max_shown_bytes = 60;

/// Escapes `"` and `\`, and writes the bytes outside printable ASCII like `\x0a`.
std::string escape(std::string_view bytes);

/// Quotes binary data as redis-cli does: printable ASCII, with escapes like `\n` and `\xff`. Data that is
/// longer than `max_bytes` is cut there, and followed by `...`.
std::string quote_bytes(std::string_view bytes, std::size_t max_bytes = std::string_view::npos);

/// Escapes control characters and invalid UTF-8, and replaces the middle of a text that is longer than
/// `max_bytes` with `[...]`.
std::string printable(std::string_view text, std::size_t max_bytes = max_shown_bytes);

/// Like `printable`, in double quotes, and with `"` and `\` escaped. Adds the length if the text was
/// shortened.
std::string quote(std::string_view text, std::size_t max_bytes = max_shown_bytes);

} // namespace troupe
