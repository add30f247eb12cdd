#include "server/sim/wire.hpp"

#include "server/resp/wire/command_encoder.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::testkit::wire {

std::string bulk(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

std::string encode(const command& request) { return resp::encode_command(request.args()); }

std::int64_t leading_number(std::string_view text) {
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

std::string_view last_bulk(std::string_view reply) {
  if (reply.size() < 2 || reply.ends_with("$-1\r\n"))
    return {};
  reply.remove_suffix(2);
  return reply.substr(reply.rfind('\n') + 1);
}

} // namespace troupe::testkit::wire
