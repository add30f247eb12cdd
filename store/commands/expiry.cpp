// EXPIRE, TTL, PERSIST and their variants. Expired keys are reclaimed by database::active_expire.

#include "store/commands/expiry.hpp"

#include "store/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::kv {

namespace {

refusal invalid_time(const call& c) {
  return {fmt::format("ERR invalid expire time in '{}' command", c.name())};
}

/// The origin of a time in a command or reply.
enum class time_base { now, unix_epoch };

/// The log time that is `time` after `base`. Throws if it overflows as a Unix time.
wall_time later(const call& c, std::int64_t time, time_unit unit, time_base base) {
  const auto base_ms = base == time_base::now ? c.now().ms + c.offset().ms : 0;
  std::int64_t unix_ms = 0;
  if (__builtin_mul_overflow(time, unit == time_unit::seconds ? 1000 : 1, &unix_ms) ||
      __builtin_add_overflow(unix_ms, base_ms, &unix_ms))
    throw invalid_time(c);
  return c.offset().to_log(unix_ms);
}

} // namespace

bool is_time_unit(const call& c, std::size_t n, std::optional<std::size_t> before) {
  return (c.is(n, "EX") || c.is(n, "PX") || c.is(n, "EXAT") || c.is(n, "PXAT")) &&
         (!before || c.is(n, c[*before]));
}

wall_time ending_time(const call& c, std::size_t n) {
  const auto time = c.integer(n + 1);
  if (time <= 0)
    throw invalid_time(c);
  const auto unit = c.is(n, "EX") || c.is(n, "EXAT") ? time_unit::seconds : time_unit::milliseconds;
  return later(c, time, unit, c.is(n, "EX") || c.is(n, "PX") ? time_base::now : time_base::unix_epoch);
}

wall_time ending_time(const call& c, std::size_t n, time_unit unit) {
  const auto time = c.integer(n);
  if (time <= 0)
    throw invalid_time(c);
  return later(c, time, unit, time_base::now);
}

namespace expiry {

namespace {

/// The condition flags of EXPIRE.
struct conditions {
  bool only_first = false;   ///< NX
  bool only_another = false; ///< XX
  bool only_later = false;   ///< GT
  bool only_earlier = false; ///< LT

  explicit conditions(const call& c) {
    for (std::size_t n = 3; n < c.size(); ++n) {
      if (c.is(n, "NX"))
        only_first = true;
      else if (c.is(n, "XX"))
        only_another = true;
      else if (c.is(n, "GT"))
        only_later = true;
      else if (c.is(n, "LT"))
        only_earlier = true;
      else
        throw refusal{fmt::format("ERR Unsupported option {}", c[n])};
    }
    if (only_first && (only_another || only_later || only_earlier))
      throw refusal{"ERR NX and XX, GT or LT options at the same time are not compatible"};
    if (only_later && only_earlier)
      throw refusal{"ERR GT and LT options at the same time are not compatible"};
  }
  /// A key without an expiry is treated as having an infinite TTL.
  bool allow(wall_time old, wall_time ends) const {
    const bool is_first = old == end_of_time;
    return !(only_first && !is_first) && !(only_another && is_first) && !(only_later && ends <= old) &&
           !(only_earlier && ends >= old);
  }
};

/// Implements EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT.
void set_ending(call& c, time_unit unit, time_base base) {
  const conditions when(c);
  const auto ends = later(c, c.integer(2), unit, base);
  const auto* const i = c.db().find(c[1]);
  const bool is_set = i && when.allow(i->ends, ends);
  if (is_set && ends <= c.now())
    c.db().erase(c[1]);
  else if (is_set)
    c.db().set_ending(c[1], ends);
  c.out.integer(is_set);
}
void expire(call& c) { set_ending(c, time_unit::seconds, time_base::now); }
void pexpire(call& c) { set_ending(c, time_unit::milliseconds, time_base::now); }
void expireat(call& c) { set_ending(c, time_unit::seconds, time_base::unix_epoch); }
void pexpireat(call& c) { set_ending(c, time_unit::milliseconds, time_base::unix_epoch); }

void persist(call& c) {
  const auto* const i = c.db().find(c[1]);
  const bool is_changed = i && i->ends != end_of_time;
  if (is_changed)
    c.db().set_ending(c[1], end_of_time);
  c.out.integer(is_changed);
}

/// Replies with the expiry time relative to `base`, -1 if the key has no TTL, or -2 if it does not exist.
void answer_ending(call& c, time_unit unit, time_base base) {
  const auto* const i = c.db().find(c[1]);
  if (!i)
    c.out.integer(-2);
  else if (i->ends == end_of_time)
    c.out.integer(-1);
  else if (const auto left = base == time_base::now ? i->ends.ms - c.now().ms : c.offset().to_unix(i->ends);
           unit == time_unit::milliseconds)
    c.out.integer(left);
  else
    c.out.integer(left / 1000 + (left % 1000 >= 500));
}
void ttl(call& c) { answer_ending(c, time_unit::seconds, time_base::now); }
void pttl(call& c) { answer_ending(c, time_unit::milliseconds, time_base::now); }
void expiretime(call& c) { answer_ending(c, time_unit::seconds, time_base::unix_epoch); }
void pexpiretime(call& c) { answer_ending(c, time_unit::milliseconds, time_base::unix_epoch); }

constexpr key_places first{1, 1, 1};

constexpr command_info rows[] = {
    {"EXPIRE", -3, access::frees, first, "generic", "key seconds [NX | XX | GT | LT]",
     "Sets a key's TTL in seconds.", expire},
    {"EXPIREAT", -3, access::frees, first, "generic", "key unix-time-seconds [NX | XX | GT | LT]",
     "Expires a key at a Unix time in seconds.", expireat},
    {"EXPIRETIME", 2, access::reads, first, "generic", "key",
     "Returns a key's expiry as a Unix time in seconds.", expiretime},
    {"PERSIST", 2, access::frees, first, "generic", "key", "Clears a key's TTL.", persist},
    {"PEXPIRE", -3, access::frees, first, "generic", "key milliseconds [NX | XX | GT | LT]",
     "Sets a key's TTL in milliseconds.", pexpire},
    {"PEXPIREAT", -3, access::frees, first, "generic", "key unix-time-milliseconds [NX | XX | GT | LT]",
     "Expires a key at a Unix time in milliseconds.", pexpireat},
    {"PEXPIRETIME", 2, access::reads, first, "generic", "key",
     "Returns a key's expiry as a Unix time in milliseconds.", pexpiretime},
    {"PTTL", 2, access::reads, first, "generic", "key", "Returns a key's remaining TTL in milliseconds.",
     pttl},
    {"TTL", 2, access::reads, first, "generic", "key", "Returns a key's remaining TTL in seconds.", ttl},
};

} // namespace

} // namespace expiry

std::span<const command_info> expiry_commands() { return expiry::rows; }

} // namespace troupe::kv
