#pragma once
// Random sampling for SRANDMEMBER, HRANDFIELD and ZRANDMEMBER.

#include "server/store/commands/arguments.hpp"

#include <set>

namespace troupe::store {

/// Parses the `count` argument at `index`; the default is 1. A following `option` (WITHVALUES or WITHSCORES)
/// halves the allowed range.
inline std::int64_t parse_sample_count(const command_context& ctx, std::size_t index,
                                       std::string_view option = {}) {
  const auto count = ctx.size() > index ? negatable_arg(ctx, index) : 1;
  if (ctx.size() > index + 2 || (ctx.size() == index + 2 && !ctx.arg_is(index + 1, option)))
    throw command_error::syntax();
  if (ctx.size() == index + 2 && std::abs(count) > INT64_MAX / 2)
    throw command_error{"ERR value is out of range"};
  return count;
}

/// Returns |count|, capped at `size` if `count` is positive.
inline std::size_t resolve_count(std::size_t size, std::int64_t count) {
  return count < 0 ? 0 - static_cast<std::size_t>(count) : std::min(size, static_cast<std::size_t>(count));
}

/// Calls `callback` with up to `count` distinct random ranks. A negative `count` samples with replacement.
/// Precondition: size > 0.
template <class F>
void sample_ranks(command_context& ctx, std::size_t size, std::int64_t count, F callback) {
  expects(size > 0);
  const auto sample_size = resolve_count(size, count);
  constexpr std::size_t min_element_bytes = 6;
  if (!ctx.out.expect(std::min(sample_size, SIZE_MAX / min_element_bytes) * min_element_bytes))
    return;
  if (count < 0) {
    for (std::size_t n = 0; n < sample_size; ++n) {
      ctx.meter().poll();
      callback(ctx.random(size));
    }
    return;
  }
  // Floyd's algorithm for uniform sampling without replacement.
  std::set<std::size_t> chosen;
  for (auto n = size - sample_size; n < size; ++n) {
    ctx.meter().poll();
    if (!chosen.insert(ctx.random(n + 1)).second)
      chosen.insert(n);
  }
  for (const auto rank : chosen)
    callback(rank);
}

} // namespace troupe::store
