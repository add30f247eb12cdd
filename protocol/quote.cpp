#include "protocol/quote.hpp"

#include "protocol/utf8.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe {

namespace {

struct escaping {
  std::string_view by_letter; ///< the control characters that are written like `\n`, instead of `\x0a`
  bool quotes;                ///< `"` and `\`
  bool non_ascii;
};

/// The size of the first character if it controls a terminal, ends a line or reorders the text; otherwise 0.
std::size_t control_size(std::string_view text) {
  if (const auto first = static_cast<unsigned char>(text.front()); first < 0x80)
    return first < 0x20 || first == 0x7F ? 1 : 0;
  constexpr std::pair<std::string_view, std::string_view> ranges[] = {
      {"\xC2\x80", "\xC2\x9F"},         // U+0080 to U+009F
      {"\xE2\x80\xA8", "\xE2\x80\xAE"}, // U+2028 to U+202E NOLINT(misc-misleading-bidirectional)
      {"\xE2\x81\xA6", "\xE2\x81\xA9"}, // U+2066 to U+2069 NOLINT(misc-misleading-bidirectional)
  };
  for (const auto& [low, high] : ranges)
    if (const auto start = text.substr(0, low.size()); low <= start && start <= high)
      return start.size();
  return 0;
}

std::string escape_bytes(std::string_view text, escaping rules) {
  constexpr std::string_view controls = "\n\r\t\a\b";
  constexpr std::string_view letters = "nrtab";
  std::string out;
  out.reserve(text.size());
  for (std::size_t at = 0, control_end = 0; at < text.size(); ++at) {
    const char ch = text[at];
    const auto byte = static_cast<unsigned char>(ch);
    control_end = std::max(control_end, at + control_size(text.substr(at)));
    if (rules.quotes && (ch == '"' || ch == '\\'))
      out += {'\\', ch};
    else if (at >= control_end && (byte < 0x80 || !rules.non_ascii))
      out += ch;
    else if (rules.by_letter.find(ch) != controls.npos)
      out += {'\\', letters[controls.find(ch)]};
    else
      out += fmt::format("\\x{:02x}", byte);
  }
  return out;
}

std::string shorten_and_escape(std::string_view text, std::size_t max_bytes, bool escapes_quotes) {
  const bool is_text = is_utf8(text);
  const escaping rules{.by_letter = "\n\r\t", .quotes = escapes_quotes, .non_ascii = !is_text};
  if (text.size() <= max_bytes)
    return escape_bytes(text, rules);
  const auto boundary = [&](std::size_t offset) { return is_text ? utf8_boundary(text, offset) : offset; };
  return fmt::format("{}[...]{}", escape_bytes(text.substr(0, boundary(max_bytes / 2)), rules),
                     escape_bytes(text.substr(boundary(text.size() - max_bytes / 2)), rules));
}

} // namespace

std::string escape(std::string_view bytes) {
  return escape_bytes(bytes, {.by_letter = "", .quotes = true, .non_ascii = true});
}

std::string quote_bytes(std::string_view bytes, std::size_t max_bytes) {
  const escaping rules{.by_letter = "\n\r\t\a\b", .quotes = true, .non_ascii = true};
  return fmt::format("\"{}\"{}", escape_bytes(bytes.substr(0, max_bytes), rules),
                     bytes.size() > max_bytes ? "..." : "");
}

std::string printable(std::string_view text, std::size_t max_bytes) {
  return shorten_and_escape(text, max_bytes, false);
}

std::string quote(std::string_view text, std::size_t max_bytes) {
  const auto quoted = fmt::format("\"{}\"", shorten_and_escape(text, max_bytes, true));
  return text.size() <= max_bytes ? quoted : fmt::format("{} ({} bytes)", quoted, text.size());
}

} // namespace troupe
