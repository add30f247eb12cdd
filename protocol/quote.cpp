#include "protocol/quote.hpp"

#include "protocol/utf8.hpp"

#include <fmt/format.h>

namespace troupe {

namespace {

struct escaping {
  std::string_view by_letter; ///< the control characters that are written like `\n`, instead of `\x0a`
  bool quotes;                ///< `"` and `\`
  bool non_ascii;
};

std::string escape_bytes(std::string_view text, escaping rules) {
  constexpr std::string_view controls = "\n\r\t\a\b";
  constexpr std::string_view letters = "nrtab";
  std::string out;
  for (const char ch : text) {
    const auto byte = static_cast<unsigned char>(ch);
    if (rules.quotes && (ch == '"' || ch == '\\'))
      out += {'\\', ch};
    else if (rules.by_letter.find(ch) != controls.npos)
      out += {'\\', letters[controls.find(ch)]};
    else if (byte < 0x20 || byte == 0x7F || (byte >= 0x80 && rules.non_ascii))
      out += fmt::format("\\x{:02x}", byte);
    else
      out += ch;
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
