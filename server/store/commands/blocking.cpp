#include "server/store/commands/blocking.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <cmath>

namespace troupe::store {

namespace {

/// Longer timeouts are clamped, so that a deadline in nanoseconds cannot overflow.
constexpr std::chrono::milliseconds max_block_timeout = std::chrono::years(100);

/// A stream command takes a COUNT below 1 as no limit.
std::size_t parse_count(std::string_view text) {
  const auto count = parse_integer(text).value_or(0);
  return count > 0 ? static_cast<std::size_t>(count) : SIZE_MAX;
}

} // namespace

bool can_block(const command_info& info, arg_span args) {
  return !info.blocks_on.empty() &&
         (!info.has(command_flag::block_option) || locate_stream_options(args).timeout != 0);
}

block_spec parse_block_spec(const command_info& info, arg_span args) {
  block_spec spec;
  for (const auto position : key_positions(info, args))
    spec.keys.emplace_back(args[position]);
  if (info.has(command_flag::block_option)) {
    const auto layout = locate_stream_options(args);
    const auto timeout_ms = parse_integer(args[layout.timeout]).value_or(0);
    spec.count = layout.count == 0 ? SIZE_MAX : parse_count(args[layout.count]);
    if (layout.group != 0)
      spec.group = args[layout.group];
    spec.timeout = std::min(std::chrono::milliseconds(timeout_ms), max_block_timeout);
    return spec;
  }
  if (info.keys.size() > 1) // BLMOVE and BRPOPLPUSH block only on the source key
    spec.keys.resize(1);
  spec.timeout = parse_timeout(has_numkeys(info) ? args[1] : args.back());
  constexpr std::size_t other_arguments = 4; // the name, the timeout, `numkeys` and the end to pop from
  if (has_numkeys(info) && args.size() > spec.keys.size() + other_arguments)
    spec.count = parse_count(args.back());
  return spec;
}

std::chrono::milliseconds parse_timeout(std::string_view seconds) {
  const auto number = parse_double_lenient(seconds); // also hexadecimal
  if (!number || seconds.empty() || seconds.front() <= ' ' || seconds.find('\0') != seconds.npos)
    throw command_error{"ERR timeout is not a float or out of range"};
  const auto timeout_ms = std::ceil(*number * 1000);
  if (timeout_ms >= 0x1p63)
    throw command_error{"ERR timeout is out of range"};
  if (*number < 0)
    throw command_error{"ERR timeout is negative"};
  return std::min(std::chrono::milliseconds(static_cast<std::int64_t>(timeout_ms)), max_block_timeout);
}

} // namespace troupe::store
