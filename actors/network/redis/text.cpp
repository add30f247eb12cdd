#include "actors/network/redis/text.hpp"

#include "store/glob.hpp"

#include <fmt/format.h>

namespace troupe::redis {

bool matches_ignore_case(std::string pattern, std::string_view name) {
  std::transform(pattern.begin(), pattern.end(), pattern.begin(), to_lower);
  return store::glob_match(pattern, name);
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
