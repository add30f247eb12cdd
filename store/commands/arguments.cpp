#include "store/commands/arguments.hpp"

#include "store/numbers.hpp"

#include <fmt/format.h>

namespace troupe::kv {

range rank_range(std::int64_t start, std::int64_t stop, std::size_t size) {
  const auto all = static_cast<std::int64_t>(size);
  start = std::max<std::int64_t>(start < 0 ? start + all : start, 0);
  stop = std::min(stop < 0 ? stop + all : stop, all - 1);
  if (start > stop)
    return {};
  return {static_cast<std::size_t>(start), static_cast<std::size_t>(stop) + 1};
}

range byte_range(std::int64_t start, std::int64_t end, std::size_t size) {
  return rank_range(start, end < 0 ? std::max<std::int64_t>(end + static_cast<std::int64_t>(size), 0) : end,
                    size);
}

several_keys::several_keys(const call& c, std::size_t n) {
  const auto number = positive(c, n, "numkeys");
  if (number >= c.size() - n - 1)
    throw refusal::syntax();
  keys = c.from(n + 1).first(number);
  end = n + 1 + number;
}

std::size_t several_keys::count(const call& c) const {
  std::optional<std::size_t> found;
  for (auto n = end + 1; n < c.size(); n += 2) {
    if (!c.is(n, "COUNT") || n + 1 == c.size() || found)
      throw refusal::syntax();
    found = positive(c, n + 1, "count");
  }
  return found.value_or(1);
}

std::size_t positive(const call& c, std::size_t n, std::string_view name) {
  const auto number = parse_integer(c[n]);
  if (!number || *number < 1)
    throw refusal{fmt::format("ERR {} should be greater than 0", name)};
  return static_cast<std::size_t>(*number);
}

std::size_t not_negative(const call& c, std::size_t n, std::string_view name) {
  const auto number = parse_integer(c[n]);
  if (!number || *number < 0)
    throw refusal{fmt::format("ERR {} can't be negative", name)};
  return static_cast<std::size_t>(*number);
}

} // namespace troupe::kv
