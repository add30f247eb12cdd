#pragma once
// Random sampling for SRANDMEMBER, HRANDFIELD and ZRANDMEMBER.

#include "store/call.hpp"

#include <set>

namespace troupe::kv {

/// Parses the `count` argument at `index`; the default is 1. A following `option` (WITHVALUES or WITHSCORES)
/// halves the allowed range.
inline std::int64_t pick_count(const call& c, std::size_t n, std::string_view option = {}) {
  const auto count = c.size() > n ? c.integer(n) : 1;
  if (count == INT64_MIN)
    throw refusal{
        "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"};
  if (c.size() > n + 2 || (c.size() == n + 2 && !c.is(n + 1, option)))
    throw refusal::syntax();
  if (c.size() == n + 2 && std::abs(count) > INT64_MAX / 2)
    throw refusal{"ERR value is out of range"};
  return count;
}

/// Returns |count|, capped at `size` if `count` is positive.
inline std::size_t picked(std::size_t size, std::int64_t count) {
  return count < 0 ? 0 - static_cast<std::size_t>(count) : std::min(size, static_cast<std::size_t>(count));
}

/// Calls `callback` with up to `count` distinct random ranks. A negative `count` samples with replacement.
/// Precondition: size > 0.
template <class F>
void pick(call& c, std::size_t size, std::int64_t count, F f) {
  const auto wanted = picked(size, count);
  constexpr std::size_t min_element_bytes = 6;
  if (!c.out.expect(std::min(wanted, SIZE_MAX / min_element_bytes) * min_element_bytes))
    return;
  c.budget().visit(wanted, 0);
  if (count < 0) {
    for (std::size_t n = 0; n < wanted; ++n)
      f(c.random(size));
    return;
  }
  constexpr std::size_t set_node_bytes = 48;
  c.budget().require_memory(wanted * set_node_bytes);
  // Floyd's algorithm for uniform sampling without replacement.
  std::set<std::size_t> taken;
  for (auto n = size - wanted; n < size; ++n)
    if (!taken.insert(c.random(n + 1)).second)
      taken.insert(n);
  for (const auto rank : taken)
    f(rank);
}

} // namespace troupe::kv
