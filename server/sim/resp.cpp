#include "server/sim/resp.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::testkit::resp {

std::string bulk(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

std::string encode(const command& request) {
  auto bytes = fmt::format("*{}\r\n", request.size());
  for (const auto arg : request.args())
    bytes += bulk(arg);
  return bytes;
}

std::int64_t leading_number(std::string_view text) {
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

std::optional<std::size_t> reply_length(std::string_view text) {
  std::size_t end = 0;
  for (std::int64_t remaining = 1; remaining > 0; --remaining) {
    const auto line_end = text.find("\r\n", end);
    if (line_end == text.npos)
      return std::nullopt;
    const char type = text[end];
    const auto number = leading_number(text.substr(end + 1));
    end = line_end + 2;
    if ((type == '$' || type == '=') && number >= 0)
      end += static_cast<std::size_t>(number) + 2;
    else if ((type == '*' || type == '~' || type == '>' || type == '%') && number > 0)
      remaining += type == '%' ? 2 * number : number;
  }
  return end <= text.size() ? std::optional(end) : std::nullopt;
}

std::string_view last_bulk(std::string_view reply) {
  if (reply.size() < 2 || reply.ends_with("$-1\r\n"))
    return {};
  reply.remove_suffix(2);
  return reply.substr(reply.rfind('\n') + 1);
}

} // namespace troupe::testkit::resp
