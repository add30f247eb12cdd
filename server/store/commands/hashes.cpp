// Hash commands. Those for field TTLs are in hash_expire.cpp.

#include "server/store/commands/sampling.hpp"
#include "server/store/commands/scan.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/long_double.hpp"
#include "server/store/text/numbers.hpp"

namespace troupe::store::hashes {

namespace {

void reply_value(command_context& ctx, std::optional<std::string_view> value) {
  value ? ctx.out.bulk(*value) : ctx.out.null();
}

std::optional<std::string_view> find_field(const command_context& ctx, std::string_view key,
                                           std::string_view field) {
  const auto* const fields = ctx.find<hash>(key);
  return fields ? fields->find(field, ctx.now()) : std::nullopt;
}

std::size_t field_count(const command_context& ctx, const hash* fields) {
  return fields ? fields->live_size(ctx.now()) : 0;
}

/// Sets all fields, and returns how many are new.
std::int64_t set_fields(command_context& ctx) {
  if (ctx.size() % 2 != 0)
    throw command_error::wrong_arity(ctx.name());
  auto fields = ctx.open_for_write<hash>(ctx[1]);
  std::int64_t added = 0;
  for (std::size_t n = 2; n < ctx.size(); n += 2) {
    const bool has_expired = fields->expires_at(ctx[n]) <= ctx.now();
    added += fields.mutate().put(ctx[n], ctx[n + 1]) || has_expired;
  }
  return added;
}

void hset(command_context& ctx) { ctx.out.integer(set_fields(ctx)); }

void hmset(command_context& ctx) {
  set_fields(ctx);
  ctx.out.ok();
}

void hsetnx(command_context& ctx) {
  auto fields = ctx.open_for_write<hash>(ctx[1]);
  const bool is_new = !fields->contains(ctx[2], ctx.now());
  if (is_new)
    fields.mutate().put(ctx[2], ctx[3]);
  ctx.out.integer(is_new);
}

void hget(command_context& ctx) { reply_value(ctx, find_field(ctx, ctx[1], ctx[2])); }

void hmget(command_context& ctx) {
  const auto* const fields = ctx.find<hash>(ctx[1]);
  ctx.out.array(ctx.size() - 2);
  for (const auto field : ctx.args_from(2))
    reply_value(ctx, fields ? fields->find(field, ctx.now()) : std::nullopt);
}

void hdel(command_context& ctx) {
  auto fields = ctx.open_for_write<hash>(ctx[1]);
  std::int64_t deleted = 0;
  for (const auto field : ctx.args_from(2))
    if (fields->contains(field, ctx.now()))
      deleted += fields.mutate().erase(field);
  ctx.out.integer(deleted);
}

void hlen(command_context& ctx) {
  ctx.out.integer(static_cast<std::int64_t>(field_count(ctx, ctx.find<hash>(ctx[1]))));
}

void hstrlen(command_context& ctx) {
  const auto value = find_field(ctx, ctx[1], ctx[2]);
  ctx.out.integer(value ? static_cast<std::int64_t>(value->size()) : 0);
}

void hexists(command_context& ctx) { ctx.out.integer(find_field(ctx, ctx[1], ctx[2]).has_value()); }

void hgetall(command_context& ctx) {
  const auto* const fields = ctx.find<hash>(ctx[1]);
  ctx.out.map(field_count(ctx, fields));
  if (fields)
    fields->for_each_live(ctx.now(), [&](const hash::entry& entry) {
      ctx.out.bulk(entry.field);
      ctx.out.bulk(entry.value);
    });
}

void hkeys(command_context& ctx) {
  const auto* const fields = ctx.find<hash>(ctx[1]);
  ctx.out.array(field_count(ctx, fields));
  if (fields)
    fields->for_each_live(ctx.now(), [&](const hash::entry& entry) { ctx.out.bulk(entry.field); });
}

void hvals(command_context& ctx) {
  const auto* const fields = ctx.find<hash>(ctx[1]);
  ctx.out.array(field_count(ctx, fields));
  if (fields)
    fields->for_each_live(ctx.now(), [&](const hash::entry& entry) { ctx.out.bulk(entry.value); });
}

void hincrby(command_context& ctx) {
  const auto delta = ctx.integer_arg(3);
  auto fields = ctx.open_for_write<hash>(ctx[1]);
  const auto old = fields->find(ctx[2], ctx.now());
  const auto number = old ? parse_integer(*old) : 0;
  if (!number)
    throw command_error{"ERR hash value is not an integer"};
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*number, delta, &sum))
    throw command_error{"ERR increment or decrement would overflow"};
  fields.mutate().put_keeping_ttl(ctx[2], std::to_string(sum), ctx.now());
  ctx.out.integer(sum);
}

void hincrbyfloat(command_context& ctx) {
  const auto delta = add_long_doubles("0", ctx[3]);
  if (!delta)
    throw command_error::not_a_float();
  if (delta->empty())
    throw command_error{"ERR value is NaN or Infinity"};
  auto fields = ctx.open_for_write<hash>(ctx[1]);
  const auto old = fields->find(ctx[2], ctx.now());
  const auto sum = add_long_doubles(old ? *old : "0", ctx[3]);
  if (!sum)
    throw command_error{"ERR hash value is not a float"};
  if (sum->empty())
    throw command_error{"ERR increment would produce NaN or Infinity"};
  fields.mutate().put_keeping_ttl(ctx[2], *sum, ctx.now());
  ctx.out.bulk(*sum);
}

/// Converts a rank among the live fields to a rank among all stored fields.
std::size_t to_stored_rank(std::size_t live_rank, const std::vector<std::size_t>& expired_ranks) {
  const auto is_before = [&](const std::size_t& expired) {
    return expired - static_cast<std::size_t>(&expired - expired_ranks.data()) <= live_rank;
  };
  const auto skipped = std::ranges::partition_point(expired_ranks, is_before) - expired_ranks.begin();
  return live_rank + static_cast<std::size_t>(skipped);
}

void hrandfield(command_context& ctx) {
  const auto count = parse_sample_count(ctx, 2, "WITHVALUES");
  const bool with_values = ctx.size() == 4;
  const auto* const fields = ctx.find<hash>(ctx[1]);
  if (!fields) {
    ctx.size() > 2 ? ctx.out.array(0) : ctx.out.null();
    return;
  }
  const auto size = fields->live_size(ctx.now());
  ctx.meter().announce((fields->size() - size) * sizeof(std::size_t));
  const auto expired_ranks = fields->expired_ranks(ctx.now());
  if (with_values)
    ctx.out.pairs(resolve_count(size, count));
  else if (ctx.size() > 2)
    ctx.out.array(resolve_count(size, count));
  sample_ranks(ctx, size, count, [&](std::size_t rank) {
    const auto entry = fields->at(to_stored_rank(rank, expired_ranks));
    ctx.out.bulk(entry.field);
    if (with_values)
      ctx.out.bulk(entry.value);
  });
}

void hscan(command_context& ctx) {
  scan_members<hash>(ctx, [](auto& found, const hash::entry& entry) {
    found.insert(found.end(), {entry.field, entry.value});
  });
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"HDEL", -3, hdel, write | fast, key_at(1, RW | delete_), "hash", "key field [field ...]",
     "Deletes fields of a hash.", cheap()},
    {"HEXISTS", 3, hexists, readonly | fast, key_at(1, RO), "hash", "key field",
     "Returns whether a field exists.", cheap()},
    {"HGET", 3, hget, readonly | fast, key_at(1, RO | access), "hash", "key field",
     "Returns the value of a field.", cheap(one_element)},
    {"HGETALL", 2, hgetall, readonly, key_at(1, RO | access), "hash", "key",
     "Returns all fields with their values."},
    {"HINCRBY", 4, hincrby, write | denyoom | fast, key_at(1, RW | access | update), "hash",
     "key field increment", "Adds an integer to a field's value.", cheap()},
    {"HINCRBYFLOAT", 4, hincrbyfloat, write | denyoom | fast, key_at(1, RW | access | update), "hash",
     "key field increment", "Adds a floating-point number to a field's value.", cheap()},
    {"HKEYS", 2, hkeys, readonly, key_at(1, RO | access), "hash", "key", "Returns all fields."},
    {"HLEN", 2, hlen, readonly | fast, key_at(1, RO), "hash", "key", "Returns the number of fields.",
     cheap()},
    {"HMGET", -3, hmget, readonly | fast, key_at(1, RO | access), "hash", "key field [field ...]",
     "Returns the values of fields."},
    {"HMSET", -4, hmset, write | denyoom | fast, key_at(1, RW | update), "hash",
     "key field value [field value ...]", "Deprecated form of HSET.", cheap()},
    {"HRANDFIELD", -2, hrandfield, readonly, key_at(1, RO | access), "hash", "key [count [WITHVALUES]]",
     "Returns random fields."},
    {"HSCAN", -3, hscan, readonly, key_at(1, RO | access), "hash",
     "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", "Scans fields and values with a cursor."},
    {"HSET", -4, hset, write | denyoom | fast, key_at(1, RW | update), "hash",
     "key field value [field value ...]", "Sets fields of a hash.", cheap()},
    {"HSETNX", 4, hsetnx, write | denyoom | fast, key_at(1, RW | insert), "hash", "key field value",
     "Sets a field if it doesn't exist.", cheap()},
    {"HSTRLEN", 3, hstrlen, readonly | fast, key_at(1, RO), "hash", "key field",
     "Returns the length of a field's value.", cheap()},
    {"HVALS", 2, hvals, readonly, key_at(1, RO | access), "hash", "key", "Returns the values of all fields."},
};

} // namespace

} // namespace troupe::store::hashes

namespace troupe::store {
std::span<const command_info> hash_commands() { return hashes::command_defs; }
} // namespace troupe::store
