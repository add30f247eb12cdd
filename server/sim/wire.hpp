#pragma once
// The client's side of RESP2 and RESP3, for simulated clients.

#include "protocol/command.hpp"
#include "server/resp/wire/command_encoder.hpp"
#include "server/store/reply.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::testkit::wire {

inline std::string encode(const command& request) { return resp::encode_command(request.args()); }
inline std::string bulk(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

inline std::string encode_all(const std::vector<command>& requests) {
  std::string bytes;
  for (const auto& request : requests)
    bytes += encode(request);
  return bytes;
}

/// A request with about this many bytes, which is never refused: it deletes a missing key again and again.
/// @param key_bytes  a trace would truncate a key of more than 500
inline std::string large_deletion(std::size_t bytes, std::size_t key_bytes) {
  const std::string key(std::min(key_bytes, bytes), 'x');
  std::vector<std::string_view> words(1 + bytes / key.size(), key);
  words.front() = "DEL";
  return encode(command(words));
}

/// Parses the integer at the start of `text`; 0 if there is none.
inline std::int64_t leading_number(std::string_view text) {
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

/// The string that ends a reply, or "" if that is null. Precondition: the string has no line break.
inline std::string_view last_bulk(std::string_view reply) {
  if (reply.size() < 2 || reply.ends_with("$-1\r\n"))
    return {};
  reply.remove_suffix(2);
  return reply.substr(reply.rfind('\n') + 1);
}

inline std::string first_line(const std::string& reply) { return reply.substr(0, reply.find('\r')); }

} // namespace troupe::testkit::wire
