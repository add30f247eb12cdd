#include "testkit/check/history/quoted.hpp"

#include "protocol/utf8.hpp"

#include <fmt/format.h>

namespace troupe::history {

namespace {

bool is_continuation_byte(char c) { return (static_cast<unsigned char>(c) & 0xC0U) == 0x80; }

/// The last UTF-8 character boundary at or before `offset`.
std::size_t utf8_boundary(std::string_view text, std::size_t offset) {
  while (offset > 0 && is_continuation_byte(text[offset]))
    --offset;
  return offset;
}

std::string escaped(std::string_view text, bool utf8) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\')
      out += {'\\', c};
    else if (c == '\n')
      out += "\\n";
    else if (c == '\t')
      out += "\\t";
    else if (byte < 0x20 || byte == 0x7F || (byte >= 0x80 && !utf8))
      out += fmt::format("\\x{:02x}", byte);
    else
      out += c;
  }
  return out;
}

} // namespace

std::string printable(std::string_view text, std::size_t max_bytes) {
  const bool utf8 = is_utf8(text);
  if (text.size() <= max_bytes)
    return escaped(text, utf8);
  const auto head = text.substr(0, utf8_boundary(text, max_bytes / 2));
  const auto tail = text.substr(utf8_boundary(text, text.size() - max_bytes / 2));
  return fmt::format("{}[...]{}", escaped(head, utf8), escaped(tail, utf8));
}

std::string quote(std::string_view text, std::size_t max_bytes) {
  const auto inner = printable(text, max_bytes);
  return text.size() <= max_bytes ? fmt::format("\"{}\"", inner)
                                  : fmt::format("\"{}\" ({} bytes)", inner, text.size());
}

} // namespace troupe::history
