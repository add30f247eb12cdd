#include "store/commands/scan.hpp"

#include <charconv>

namespace troupe::store {

scan_options::scan_options(const command_context& ctx, std::size_t first) {
  if (const auto text = ctx[first]; !text.empty()) {
    const bool is_negative = text[0] == '-'; // wraps around, as in Redis
    const auto* const end = text.data() + text.size();
    const auto [ptr, error] = std::from_chars(text.data() + is_negative, end, cursor);
    if (error != std::errc() || ptr != end)
      throw command_error{"ERR invalid cursor"};
    cursor = is_negative ? 0 - cursor : cursor;
  }
}

void scan_options::parse_options(const command_context& ctx, std::size_t first, bool allows_type) {
  for (auto n = first; n < ctx.size(); n += 2) {
    if (n + 1 == ctx.size())
      throw command_error::syntax();
    if (ctx.arg_is(n, "COUNT")) {
      count = ctx.integer_arg(n + 1);
      if (count < 1)
        throw command_error::syntax();
    } else if (ctx.arg_is(n, "MATCH")) {
      pattern = ctx[n + 1];
    } else if (ctx.arg_is(n, "TYPE") && allows_type) {
      type = ctx[n + 1];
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
