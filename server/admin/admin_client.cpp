#include "server/admin/admin_client.hpp"

#include "protocol/quote.hpp"
#include "server/resp/text.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::admin {

constexpr std::size_t max_argument_bytes = 200; ///< in messages

resp_reply admin_client::execute(const arg_list& command, std::size_t max_reply_bytes) {
  auto reply = call(command, max_reply_bytes);
  if (reply.is_error())
    fail(fmt::format("{}: {}", command[0], reply.text));
  return reply;
}

std::string admin_client::info_field(const std::string& name) {
  return find_info_field(execute({"INFO"}).text, name);
}

std::vector<std::uint64_t> admin_client::databases() {
  std::vector<std::uint64_t> result;
  const auto info = execute({"INFO", "keyspace"}).text;
  for (auto at = info.find("\ndb"); at != info.npos; at = info.find("\ndb", at + 1))
    result.push_back(std::strtoull(info.c_str() + at + 3, nullptr, 10));
  return result;
}

std::string find_info_field(const std::string& reply, const std::string& name) {
  const auto line = reply.find("\n" + name + ":"); // the first line is a heading
  if (line == reply.npos)
    return {};
  const auto begin = line + name.size() + 2;
  return reply.substr(begin, reply.find_first_of("\r\n", begin) - begin);
}

std::int64_t parse_time_ms(const resp_reply& reply) {
  return store::parse_integer(reply.elements.at(0).text).value_or(0) * 1000 +
         store::parse_integer(reply.elements.at(1).text).value_or(0) / 1000;
}

std::optional<std::uint64_t> parse_unsigned(std::string_view text) {
  const auto number = store::parse_integer(text);
  return number && *number >= 0 ? std::optional(static_cast<std::uint64_t>(*number)) : std::nullopt;
}

std::int64_t unix_now_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

std::string describe(const arg_list& command) {
  const bool has_subcommand = command[0] == "XGROUP" || command[0] == "FUNCTION";
  const auto shown = std::min<std::size_t>(command.size(), has_subcommand ? 3 : 2);
  auto text = command[0];
  for (std::size_t n = 1; n < shown; ++n)
    text += ' ' + quote_bytes(command[n], max_argument_bytes);
  return shown < command.size() ? text + " ..." : text;
}

std::string describe_key(std::uint64_t database, std::string_view key) {
  return fmt::format("database {}, {}", database, quote_bytes(key, max_argument_bytes));
}

std::string describe_library(std::string_view code) {
  return "function library " + quote_bytes(code.substr(0, code.find('\n')), max_argument_bytes);
}

} // namespace troupe::admin
