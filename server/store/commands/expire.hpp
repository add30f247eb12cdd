#pragma once
// The expiry arguments and replies that commands for keys and for hash fields share.

#include "server/store/commands/arguments.hpp"

namespace troupe::store {

enum class time_unit : unsigned char { seconds, milliseconds };
/// The origin of a time in a command or reply.
enum class time_base : unsigned char { now, unix_epoch };

/// Consumes EX, PX, EXAT or PXAT and its value; see `option_cursor::accept_one_of`.
inline bool accept_expire_option(option_cursor& args, std::optional<std::size_t>& chosen) {
  return args.accept_one_of(chosen, {"EX", "PX", "EXAT", "PXAT"}, 1);
}
/// Converts an option such as `EX 10`, starting at `index`, to a log time. Throws `command_error` if it is
/// invalid.
wall_time parse_expire_time(const command_context& ctx, std::size_t index);
/// Converts a relative TTL to a log time. Throws `command_error` if it is invalid.
wall_time parse_expire_time(const command_context& ctx, std::size_t index, time_unit unit);
/// Like `parse_expire_time`, but accepts 0, as the commands for hash fields do.
wall_time parse_field_expire_time(const command_context& ctx, std::size_t index, time_unit unit,
                                  time_base base);

/// The expiry time relative to `base`, or -1 if there is no TTL.
std::int64_t ttl_reply(const command_context& ctx, wall_time expires_at, time_unit unit, time_base base);

/// The condition flags of EXPIRE and HEXPIRE.
struct expire_flags {
  bool if_no_ttl = false;  ///< NX
  bool if_has_ttl = false; ///< XX
  bool if_greater = false; ///< GT
  bool if_less = false;    ///< LT

  /// Adds the flags at these positions. Throws `command_error` if they are unknown or incompatible.
  void parse(const command_context& ctx, range options);
  /// No expiry is treated as an infinite TTL.
  bool allow(wall_time old, wall_time expires_at) const;
};

} // namespace troupe::store
