#pragma once

#include "store/ascii.hpp"

#include <algorithm>
#include <span>
#include <string_view>

namespace troupe::store {

/// Whether a command or transaction may set a TTL that counts from now. Conservative: also true for any
/// script, and for a key or value that equals one of the keywords.
inline bool may_set_relative_ttl(std::span<const std::string_view> args) {
  constexpr std::string_view keywords[] = {"EX",      "PX",   "SETEX",   "PSETEX", "EXPIRE",
                                           "PEXPIRE", "EVAL", "EVALSHA", "FCALL"};
  return std::ranges::find_first_of(args, keywords, equals_ignore_case) != args.end();
}

} // namespace troupe::store
