#include "server/store/commands/arguments.hpp"

#include "server/store/rdb/payload.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::store {

bool option_cursor::accept_one_of(std::optional<std::size_t>& chosen,
                                  std::initializer_list<std::string_view> keywords, std::size_t values) {
  for (const auto keyword : keywords)
    if ((!chosen || ctx_.arg_is(*chosen, keyword)) && accept(keyword, values)) {
      chosen = take(values) - 1;
      return true;
    }
  return false;
}

range rank_range(std::int64_t start, std::int64_t stop, std::size_t size) {
  const auto length = static_cast<std::int64_t>(size);
  start = std::max<std::int64_t>(start < 0 ? start + length : start, 0);
  stop = std::min(stop < 0 ? stop + length : stop, length - 1);
  if (start > stop)
    return {};
  return {static_cast<std::size_t>(start), static_cast<std::size_t>(stop) + 1};
}

range byte_range(std::int64_t start, std::int64_t end, std::size_t size) {
  return rank_range(start, end < 0 ? std::max<std::int64_t>(end + static_cast<std::int64_t>(size), 0) : end,
                    size);
}

multi_pop_args::multi_pop_args(const command_context& ctx, std::size_t index) {
  const auto numkeys = positive_arg(ctx, index, "numkeys");
  if (numkeys >= ctx.size() - index - 1)
    throw command_error::syntax();
  keys = ctx.args_from(index + 1).first(numkeys);
  end = index + 1 + numkeys;
}

std::size_t multi_pop_args::count(const command_context& ctx) const {
  option_cursor args(ctx, end + 1);
  const auto found = args.accept("COUNT", 1) ? positive_arg(ctx, args.take(), "count") : 1;
  if (!args.at_end())
    throw command_error::syntax();
  return found;
}

std::size_t positive_arg(const command_context& ctx, std::size_t index, std::string_view name) {
  const auto number = parse_integer(ctx[index]);
  if (!number || *number < 1)
    throw command_error{fmt::format("ERR {} should be greater than 0", name)};
  return static_cast<std::size_t>(*number);
}

std::size_t non_negative_arg(const command_context& ctx, std::size_t index, std::string_view name) {
  const auto number = parse_integer(ctx[index]);
  if (!number || *number < 0)
    throw command_error{fmt::format("ERR {} can't be negative", name)};
  return static_cast<std::size_t>(*number);
}

std::int64_t negatable_arg(const command_context& ctx, std::size_t index) {
  const auto number = ctx.integer_arg(index);
  if (number == INT64_MIN)
    throw command_error{
        "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"};
  return number;
}

void check_payload_footer(std::string_view payload) {
  if (!rdb::has_valid_footer(payload))
    throw command_error{"ERR DUMP payload version or checksum are wrong"};
}

std::size_t elements_of_pop(arg_span args) {
  const auto count = args.size() > 2 ? parse_integer(args.back()).value_or(0) : 1;
  return static_cast<std::size_t>(std::max<std::int64_t>(count, 0));
}

std::size_t elements_of_multi_pop(arg_span args) {
  // Without COUNT, the last argument is the side.
  return std::max(elements_of_pop(args), one_element);
}

} // namespace troupe::store
