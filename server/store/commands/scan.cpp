#include "server/store/commands/scan.hpp"

#include "server/store/commands/arguments.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::store {

namespace {

std::string_view scan_type_arg(const command_context& ctx, std::size_t index) {
  for (const std::string_view type : {"string", "list", "set", "zset", "hash", "stream"})
    if (ctx.arg_is(index, type))
      return type;
  throw command_error{fmt::format("ERR unknown type name '{}'", ctx[index].substr(0, 128))};
}

/// Whether the argument is `option`. Throws if it is, but the command is not `command_name`.
bool accept_scan_flag(const command_context& ctx, option_cursor& args, std::string_view option,
                      std::string_view command_name) {
  const bool is_found = args.accept(option);
  if (is_found && !ctx.arg_is(0, command_name))
    throw command_error{fmt::format("ERR {} option can only be used in {}", option, command_name)};
  return is_found;
}

/// Parses a cursor of 15 or 16 digits as Lua prints it, such as `1.2345678901234e+15`.
std::optional<std::uint64_t> parse_lua_cursor(std::string_view text) {
  const auto number = text.ends_with("e+14") || text.ends_with("e+15") ? parse_double(text) : std::nullopt;
  if (!number || *number < 0 || fmt::format("{:.14g}", *number) != text)
    return std::nullopt;
  return static_cast<std::uint64_t>(*number);
}

} // namespace

scan_options::scan_options(const command_context& ctx, std::size_t first) {
  const auto text = ctx[first];
  if (const auto printed = parse_lua_cursor(text)) {
    cursor = *printed;
  } else if (!text.empty()) {
    const bool is_negative = text[0] == '-'; // wraps around, as in Redis
    const auto* const end = text.data() + text.size();
    const auto [ptr, error] = std::from_chars(text.data() + is_negative, end, cursor);
    if (error != std::errc() || ptr != end)
      throw command_error{"ERR invalid cursor"};
    cursor = is_negative ? 0 - cursor : cursor;
  }
}

void scan_options::parse_options(const command_context& ctx, std::size_t first) {
  for (option_cursor args(ctx, first); !args.at_end();) {
    if (accept_scan_flag(ctx, args, "NOVALUES", "HSCAN") ||
        accept_scan_flag(ctx, args, "NOSCORES", "ZSCAN")) {
      omits_values = true;
    } else if (args.accept("COUNT", 1)) {
      count = args.take_integer();
      if (count < 1)
        throw command_error::syntax();
    } else if (args.accept("MATCH", 1)) {
      pattern = args.take_text();
    } else if (ctx.arg_is(0, "SCAN") && args.accept("TYPE", 1)) {
      type = scan_type_arg(ctx, args.take());
    } else {
      throw command_error::syntax();
    }
  }
}

void reply_scan(command_context& ctx, std::uint64_t cursor, const std::vector<std::string_view>& found) {
  ctx.out.array(2);
  ctx.out.bulk(std::to_string(cursor));
  ctx.out.array(found.size());
  for (const auto text : found)
    ctx.out.bulk(text);
}

} // namespace troupe::store
