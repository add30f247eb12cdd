#include "actors/network/redis/text.hpp"

#include "store/glob.hpp"

#include <fmt/format.h>

namespace troupe::redis {

bool matches_ignore_case(std::string_view pattern, std::string_view name) {
  constexpr std::size_t max_pattern_bytes = 1'024; // the caller repeats this for hundreds of names
  if (pattern.size() > max_pattern_bytes)
    return false;
  std::string lowercase(pattern);
  std::transform(lowercase.begin(), lowercase.end(), lowercase.begin(), to_lower);
  return store::glob_matcher().matches(lowercase, name).value_or(false);
}

std::string quote(std::string_view text) {
  std::string out = "\"";
  for (const char c : text)
    switch (c) {
    case '"':
    case '\\':
      (out += '\\') += c;
      break;
    case '\n':
      out += "\\n";
      break;
    case '\r':
      out += "\\r";
      break;
    case '\t':
      out += "\\t";
      break;
    case '\a':
      out += "\\a";
      break;
    case '\b':
      out += "\\b";
      break;
    default:
      if (c >= ' ' && c <= '~')
        out += c;
      else
        out += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    }
  return out += '"';
}

} // namespace troupe::redis
