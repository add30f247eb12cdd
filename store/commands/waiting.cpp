#include "store/commands/waiting.hpp"

#include "store/commands.hpp"
#include "store/numbers.hpp"
#include "store/words.hpp"

#include <algorithm>
#include <cmath>

namespace troupe::kv {

namespace {

/// Longer timeouts are clamped, so that a deadline in nanoseconds cannot overflow.
constexpr std::chrono::milliseconds max_block_timeout = std::chrono::years(100);

} // namespace

bool can_wait(const command_info& row, word_span words) {
  return !row.waits_for.empty() &&
         (!row.has_keys_behind_streams || locate_stream_options(words).timeout != 0);
}

patience patience_of(const command_info& row, word_span words) {
  patience p;
  for (const auto n : keys_of(row, words))
    p.keys.emplace_back(words[n]);
  if (row.has_keys_behind_streams) {
    const auto timeout_ms = parse_integer(words[locate_stream_options(words).timeout]).value_or(0);
    p.longest = std::min(std::chrono::milliseconds(timeout_ms), max_block_timeout);
    return p;
  }
  if (row.access == access::writes) // BLMOVE and BRPOPLPUSH block only on the source key
    p.keys.resize(1);
  p.longest = parse_timeout(row.has_numbered_keys ? words[1] : words.back());
  return p;
}

std::chrono::milliseconds parse_timeout(std::string_view seconds) {
  const auto number = parse_number(seconds);
  if (!number)
    throw refusal{"ERR timeout is not a float or out of range"};
  const auto timeout_ms = std::ceil(*number * 1000);
  if (*number < 0 || timeout_ms >= 0x1p63) // Redis 7.0 reports an overflow with the same error
    throw refusal{"ERR timeout is negative"};
  return std::min(std::chrono::milliseconds(static_cast<std::int64_t>(timeout_ms)), max_block_timeout);
}

} // namespace troupe::kv
