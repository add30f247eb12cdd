#pragma once

#include "store/ascii.hpp"
#include "store/commands.hpp"

#include <span>
#include <string_view>

namespace troupe::store {

/// Whether a command or transaction may set a TTL that counts from now. Conservative: also true for any
/// script that may write, and for a key or value that equals the name of such a command or option.
inline bool may_set_relative_ttl(std::span<const std::string_view> args) {
  bool accepts_ttl_option = false;
  for (std::size_t n = 0; n < args.size(); ++n) {
    if (accepts_ttl_option && (equals_ignore_case(args[n], "EX") || equals_ignore_case(args[n], "PX")))
      return true;
    const auto* const info = find_command(args.subspan(n));
    if (info && info->has(command_flag::relative_ttl))
      return true;
    accepts_ttl_option = accepts_ttl_option || (info && info->has(command_flag::ttl_option));
  }
  return false;
}

} // namespace troupe::store
