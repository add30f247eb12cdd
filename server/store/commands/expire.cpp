// EXPIRE, TTL, PERSIST and their variants. Expired keys are reclaimed by database::active_expire.

#include "server/store/commands/expire.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/redelivery.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::store {

namespace {

command_error invalid_expire_time(const command_context& ctx) {
  return {fmt::format("ERR invalid expire time in '{}' command", ctx.name())};
}

/// The log time that is `time` after `base`. Throws if it overflows as a Unix time.
wall_time to_expire_time(const command_context& ctx, std::int64_t time, time_unit unit, time_base base) {
  const auto base_ms = base == time_base::now ? ctx.now().ms + ctx.offset().ms : 0;
  std::int64_t unix_ms = 0;
  if (__builtin_mul_overflow(time, unit == time_unit::seconds ? 1000 : 1, &unix_ms) ||
      __builtin_add_overflow(unix_ms, base_ms, &unix_ms))
    throw invalid_expire_time(ctx);
  return ctx.offset().to_log(unix_ms);
}

} // namespace

wall_time parse_expire_time(const command_context& ctx, std::size_t index) {
  const auto time = ctx.integer_arg(index + 1);
  if (time <= 0)
    throw invalid_expire_time(ctx);
  const auto unit =
      ctx.arg_is(index, "EX") || ctx.arg_is(index, "EXAT") ? time_unit::seconds : time_unit::milliseconds;
  return to_expire_time(ctx, time, unit,
                        ctx.arg_is(index, "EX") || ctx.arg_is(index, "PX") ? time_base::now
                                                                           : time_base::unix_epoch);
}

wall_time parse_expire_time(const command_context& ctx, std::size_t index, time_unit unit) {
  const auto time = ctx.integer_arg(index);
  if (time <= 0)
    throw invalid_expire_time(ctx);
  return to_expire_time(ctx, time, unit, time_base::now);
}

wall_time parse_field_expire_time(const command_context& ctx, std::size_t index, time_unit unit,
                                  time_base base) {
  const auto time = ctx.integer_arg(index);
  if (time < 0)
    throw invalid_expire_time(ctx);
  return to_expire_time(ctx, time, unit, base);
}

std::int64_t ttl_reply(const command_context& ctx, wall_time expires_at, time_unit unit, time_base base) {
  if (expires_at == max_wall_time)
    return -1;
  const auto time_ms =
      base == time_base::now ? expires_at.ms - ctx.now().ms : ctx.offset().to_unix(expires_at);
  return unit == time_unit::milliseconds ? time_ms : time_ms / 1000 + (time_ms % 1000 >= 500);
}

void expire_flags::parse(const command_context& ctx, range options) {
  for (option_cursor args(ctx, options); !args.at_end();)
    if (!args.accept_flag("NX", if_no_ttl) && !args.accept_flag("XX", if_has_ttl) &&
        !args.accept_flag("GT", if_greater) && !args.accept_flag("LT", if_less))
      throw command_error{fmt::format("ERR Unsupported option {}", args.take_text())};
  if (if_no_ttl && (if_has_ttl || if_greater || if_less))
    throw command_error{"ERR NX and XX, GT or LT options at the same time are not compatible"};
  if (if_greater && if_less)
    throw command_error{"ERR GT and LT options at the same time are not compatible"};
}

bool expire_flags::allow(wall_time old, wall_time expires_at) const {
  const bool has_no_ttl = old == max_wall_time;
  return !(if_no_ttl && !has_no_ttl) && !(if_has_ttl && has_no_ttl) && !(if_greater && expires_at <= old) &&
         !(if_less && expires_at >= old);
}

namespace expiration {

namespace {

/// Implements EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT.
void expire_generic(command_context& ctx, time_unit unit, time_base base) {
  expire_flags flags;
  flags.parse(ctx, {3, ctx.size()});
  const auto expires_at = to_expire_time(ctx, ctx.integer_arg(2), unit, base);
  const auto stored = ctx.db().find(ctx[1]);
  const bool is_set = stored && flags.allow(stored->expires_at, expires_at);
  if (is_set && stored->expires_at != expires_at) // a pipeline may repeat one time after each of its pops
    set_held_expiry(ctx, ctx[1], expires_at);
  if (is_set && expires_at <= ctx.now())
    ctx.db().erase(ctx[1]);
  else if (is_set)
    ctx.db().set_expire(ctx[1], expires_at);
  ctx.out.integer(is_set);
}
void expire(command_context& ctx) { expire_generic(ctx, time_unit::seconds, time_base::now); }
void pexpire(command_context& ctx) { expire_generic(ctx, time_unit::milliseconds, time_base::now); }
void expireat(command_context& ctx) { expire_generic(ctx, time_unit::seconds, time_base::unix_epoch); }
void pexpireat(command_context& ctx) { expire_generic(ctx, time_unit::milliseconds, time_base::unix_epoch); }

void persist(command_context& ctx) {
  const auto stored = ctx.db().find(ctx[1]);
  const bool is_changed = stored && stored->expires_at != max_wall_time;
  if (stored) // held elements can have a TTL although their key, which was created again, has none
    set_held_expiry(ctx, ctx[1], max_wall_time);
  if (is_changed)
    ctx.db().set_expire(ctx[1], max_wall_time);
  ctx.out.integer(is_changed);
}

/// Replies with the expiry time relative to `base`, -1 if the key has no TTL, or -2 if it does not exist.
void ttl_generic(command_context& ctx, time_unit unit, time_base base) {
  const auto stored = ctx.db().find(ctx[1]);
  ctx.out.integer(stored ? ttl_reply(ctx, stored->expires_at, unit, base) : -2);
}
void ttl(command_context& ctx) { ttl_generic(ctx, time_unit::seconds, time_base::now); }
void pttl(command_context& ctx) { ttl_generic(ctx, time_unit::milliseconds, time_base::now); }
void expiretime(command_context& ctx) { ttl_generic(ctx, time_unit::seconds, time_base::unix_epoch); }
void pexpiretime(command_context& ctx) { ttl_generic(ctx, time_unit::milliseconds, time_base::unix_epoch); }

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"EXPIRE", -3, expire, write | fast | relative_ttl, key_at(1, RW | update), "generic",
     "key seconds [NX | XX | GT | LT]", "Sets a key's TTL in seconds.", acl::keyspace, cheap()},
    {"EXPIREAT", -3, expireat, write | fast, key_at(1, RW | update), "generic",
     "key unix-time-seconds [NX | XX | GT | LT]", "Expires a key at a Unix time in seconds.", acl::keyspace,
     cheap()},
    {"EXPIRETIME", 2, expiretime, readonly | fast, key_at(1, RO | access), "generic", "key",
     "Returns a key's expiry as a Unix time in seconds.", acl::keyspace, cheap()},
    {"PERSIST", 2, persist, write | fast, key_at(1, RW | update), "generic", "key", "Clears a key's TTL.",
     acl::keyspace, cheap()},
    {"PEXPIRE", -3, pexpire, write | fast | relative_ttl, key_at(1, RW | update), "generic",
     "key milliseconds [NX | XX | GT | LT]", "Sets a key's TTL in milliseconds.", acl::keyspace, cheap()},
    {"PEXPIREAT", -3, pexpireat, write | fast, key_at(1, RW | update), "generic",
     "key unix-time-milliseconds [NX | XX | GT | LT]", "Expires a key at a Unix time in milliseconds.",
     acl::keyspace, cheap()},
    {"PEXPIRETIME", 2, pexpiretime, readonly | fast, key_at(1, RO | access), "generic", "key",
     "Returns a key's expiry as a Unix time in milliseconds.", acl::keyspace, cheap()},
    {"PTTL", 2, pttl, readonly | fast, key_at(1, RO | access), "generic", "key",
     "Returns a key's remaining TTL in milliseconds.", acl::keyspace, cheap()},
    {"TTL", 2, ttl, readonly | fast, key_at(1, RO | access), "generic", "key",
     "Returns a key's remaining TTL in seconds.", acl::keyspace, cheap()},
};

} // namespace

} // namespace expiration

std::span<const command_info> expiry_commands() { return expiration::command_defs; }

} // namespace troupe::store
