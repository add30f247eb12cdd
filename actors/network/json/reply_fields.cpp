#include "actors/network/json/reply_fields.hpp"

#include "actors/network/json/keys.hpp"

#include <fmt/format.h>

namespace troupe::json {

namespace {

constexpr std::string_view resp_ok = "+OK\r\n";
constexpr std::string_view resp_null = "_\r\n";
constexpr std::string_view crlf = "\r\n";

} // namespace

void write_reply(json_writer& writer, std::string_view reply) {
  if (reply == resp_ok)
    return;
  if (reply.empty()) {
    writer.key(keys::reply_lost);
    return writer.boolean(true);
  }
  if (reply == resp_null) {
    writer.member(keys::value, "");
    writer.key(keys::absent);
    return writer.boolean(true);
  }
  // A bulk string looks like $5\r\nhello\r\n.
  const auto header_end = reply.front() == '$' ? reply.find(crlf) : reply.npos;
  if (header_end == reply.npos)
    return writer.member(keys::reply, reply);
  reply.remove_prefix(header_end + crlf.size());
  reply.remove_suffix(crlf.size());
  writer.member(keys::value, reply);
}

std::string read_reply(const reply_fields& fields) {
  if (fields.reply_lost)
    return "";
  if (fields.reply)
    return *fields.reply;
  if (fields.absent)
    return std::string(resp_null);
  return fields.value ? fmt::format("${}{}{}{}", fields.value->size(), crlf, *fields.value, crlf)
                      : std::string(resp_ok);
}

} // namespace troupe::json
