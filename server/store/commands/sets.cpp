// Set commands.

#include "server/store/commands/arguments.hpp"
#include "server/store/commands/sampling.hpp"
#include "server/store/commands/scan.hpp"
#include "server/store/dispatch/commands.hpp"

namespace troupe::store::sets {

namespace {

void sadd(command_context& ctx) {
  auto set_value = ctx.open_for_write<set>(ctx[1]);
  std::int64_t added = 0;
  for (const auto member : ctx.args_from(2))
    if (!set_value->contains(member))
      added += set_value.mutate().put(member);
  ctx.out.integer(added);
}

void srem(command_context& ctx) {
  auto set_value = ctx.open_for_write<set>(ctx[1]);
  std::int64_t removed = 0;
  for (const auto member : ctx.args_from(2))
    if (set_value->contains(member))
      removed += set_value.mutate().erase(member);
  ctx.out.integer(removed);
}

void smove(command_context& ctx) {
  auto source = ctx.open_for_write<set>(ctx[1]);
  if (!source.exists()) {
    ctx.out.integer(0);
    return;
  }
  const auto* const destination = ctx.find<set>(ctx[2]);
  const bool is_member = source->contains(ctx[3]);
  if (is_member && ctx[1] != ctx[2]) {
    source.mutate().erase(ctx[3]);
    // Subscribers hear of the source first. Its write still ends last, because that order decides the
    // versions of the keys, which are replicated.
    source.report_as(key_change::unannounced);
    ctx.db().notify(ctx[1], key_change::written);
    if (source->size() == 0)
      ctx.db().notify(ctx[1], key_change::removed);
    if (!destination || !destination->contains(ctx[3]))
      ctx.open_for_write<set>(ctx[2]).mutate().put(ctx[3]);
  }
  ctx.out.integer(is_member);
}

void scard(command_context& ctx) {
  const auto* const set_value = ctx.find<set>(ctx[1]);
  reply_size(ctx, set_value ? set_value->size() : 0);
}

void sismember(command_context& ctx) {
  const auto* const set_value = ctx.find<set>(ctx[1]);
  ctx.out.integer(set_value && set_value->contains(ctx[2]));
}

void smismember(command_context& ctx) {
  const auto* const set_value = ctx.find<set>(ctx[1]);
  ctx.out.array(ctx.size() - 2);
  for (const auto member : ctx.args_from(2))
    ctx.out.integer(set_value && set_value->contains(member));
}

void reply_members(command_context& ctx, const set& set_value) {
  ctx.out.set(set_value.size());
  set_value.for_each([&](std::string_view member) { ctx.out.bulk(member); });
}

void smembers(command_context& ctx) {
  const auto* const set_value = ctx.find<set>(ctx[1]);
  reply_members(ctx, set_value ? *set_value : set());
}

void spop(command_context& ctx) {
  if (ctx.size() > 3)
    throw command_error::syntax();
  const auto count = ctx.size() == 3 ? ctx.unsigned_arg(2) : 1;
  auto set_value = ctx.open_for_write<set>(ctx[1]);
  if (!set_value.exists()) {
    ctx.size() == 3 ? ctx.out.set(0) : ctx.out.null();
    return;
  }
  const auto popped = std::min(count, set_value->size());
  if (ctx.size() == 3)
    ctx.out.set(popped);
  for (std::size_t n = 0; n < popped; ++n) {
    const auto rank = ctx.random(set_value->size());
    ctx.out.bulk(set_value->at(rank));
    set_value.mutate().erase_at(rank);
  }
}

void srandmember(command_context& ctx) {
  if (ctx.size() > 3)
    throw command_error::syntax();
  const auto count = parse_sample_count(ctx, 2);
  const auto* const set_value = ctx.find<set>(ctx[1]);
  if (!set_value) {
    ctx.size() == 3 ? ctx.out.array(0) : ctx.out.null();
    return;
  }
  if (ctx.size() == 3)
    ctx.out.array(resolve_count(set_value->size(), count));
  sample_ranks(ctx, set_value->size(), count, [&](std::size_t rank) { ctx.out.bulk(set_value->at(rank)); });
}

void sscan(command_context& ctx) {
  scan_members<set>(ctx, [](auto& found, std::string_view member) { found.push_back(member); });
}

/// Returns the set of each key, or null for a missing key.
std::vector<const set*> find_all(const command_context& ctx, arg_span keys) {
  std::vector<const set*> found;
  for (const auto key : keys)
    found.push_back(ctx.find<set>(key));
  return found;
}

bool has_member(meter& usage, const set* members, std::string_view member) {
  usage.poll();
  return members && members->contains(member);
}

void add_member(meter& usage, set& result, std::string_view member) {
  usage.poll();
  result.put(member);
}

/// Calls `callback` with each member of the intersection, until it returns false.
template <class F>
void intersect(meter& usage, std::vector<const set*> sets, F callback) {
  if (std::find(sets.begin(), sets.end(), nullptr) != sets.end())
    return;
  std::stable_sort(sets.begin(), sets.end(), [](auto* a, auto* b) { return a->size() < b->size(); });
  sets[0]->for_each_while([&](std::string_view member) {
    usage.poll();
    const bool is_in_all = std::all_of(sets.begin() + 1, sets.end(),
                                       [&](auto* set_value) { return has_member(usage, set_value, member); });
    return !is_in_all || callback(member);
  });
}

set intersection(meter& usage, const std::vector<const set*>& sets) {
  set result;
  intersect(usage, sets, [&](std::string_view member) {
    add_member(usage, result, member);
    return true;
  });
  return result;
}

set union_of(meter& usage, const std::vector<const set*>& sets) {
  set result;
  for (const auto* const set_value : sets)
    if (set_value && result.size() == 0 && set_value->size() > set::max_intset_entries)
      result = *set_value; // a smaller set is rebuilt, because its members may fit a more compact encoding
    else if (set_value)
      set_value->for_each([&](std::string_view member) { add_member(usage, result, member); });
  return result;
}

set difference(meter& usage, const std::vector<const set*>& sets) {
  set result;
  if (!sets[0])
    return result;
  sets[0]->for_each([&](std::string_view member) {
    const bool is_excluded = std::any_of(
        sets.begin() + 1, sets.end(), [&](auto* set_value) { return has_member(usage, set_value, member); });
    if (!is_excluded)
      add_member(usage, result, member);
  });
  return result;
}

void sinter(command_context& ctx) {
  reply_members(ctx, intersection(ctx.meter(), find_all(ctx, ctx.args_from(1))));
}
void sunion(command_context& ctx) {
  reply_members(ctx, union_of(ctx.meter(), find_all(ctx, ctx.args_from(1))));
}
void sdiff(command_context& ctx) {
  reply_members(ctx, difference(ctx.meter(), find_all(ctx, ctx.args_from(1))));
}
void sinterstore(command_context& ctx) {
  store_result(ctx, ctx[1], intersection(ctx.meter(), find_all(ctx, ctx.args_from(2))));
}
void sunionstore(command_context& ctx) {
  store_result(ctx, ctx[1], union_of(ctx.meter(), find_all(ctx, ctx.args_from(2))));
}
void sdiffstore(command_context& ctx) {
  store_result(ctx, ctx[1], difference(ctx.meter(), find_all(ctx, ctx.args_from(2))));
}

void sintercard(command_context& ctx) {
  const auto numkeys = positive_arg(ctx, 1, "numkeys");
  if (numkeys > ctx.size() - 2)
    throw command_error{"ERR Number of keys can't be greater than number of args"};
  std::size_t limit = 0;
  for (option_cursor args(ctx, 2 + numkeys); !args.at_end();) {
    if (!args.accept("LIMIT", 1))
      throw command_error::syntax();
    limit = non_negative_arg(ctx, args.take(), "LIMIT");
  }
  std::size_t size = 0;
  intersect(ctx.meter(), find_all(ctx, ctx.args_from(2).first(numkeys)),
            [&](std::string_view) { return ++size != limit; });
  reply_size(ctx, size);
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"SADD", -3, sadd, write | denyoom | fast, key_at(1, RW | insert), "set", "key member [member ...]",
     "Adds members to a set.", cheap()},
    {"SCARD", 2, scard, readonly | fast, key_at(1, RO), "set", "key", "Returns the number of members.",
     cheap()},
    {"SDIFF", -2, sdiff, readonly, keys_from(1, RO | access), "set", "key [key ...]",
     "Subtracts the other sets from the first."},
    {"SDIFFSTORE", -3, sdiffstore, write | denyoom, key_at(1, OW | update) + keys_from(2, RO | access), "set",
     "destination key [key ...]", "Like SDIFF, but stores the result."},
    {"SINTER", -2, sinter, readonly, keys_from(1, RO | access), "set", "key [key ...]",
     "Computes the intersection of sets."},
    {"SINTERCARD", -3, sintercard, readonly, numkeys_at(1, RO | access), "set",
     "numkeys key [key ...] [LIMIT limit]", "Counts the members common to all sets."},
    {"SINTERSTORE", -3, sinterstore, write | denyoom, key_at(1, RW | update) + keys_from(2, RO | access),
     "set", "destination key [key ...]", "Like SINTER, but stores the result."},
    {"SISMEMBER", 3, sismember, readonly | fast, key_at(1, RO), "set", "key member",
     "Tests a value for set membership.", cheap()},
    {"SMEMBERS", 2, smembers, readonly, key_at(1, RO | access), "set", "key", "Returns all members."},
    {"SMISMEMBER", -3, smismember, readonly | fast, key_at(1, RO | access), "set", "key member [member ...]",
     "Tests several values for set membership."},
    {"SMOVE", 4, smove, write | may_grow | fast, key_at(1, RW | access | delete_) + key_at(2, RW | insert),
     "set", "source destination member", "Moves a member to another set.", cheap()},
    {"SPOP", -2, spop, write | fast, key_at(1, RW | access | delete_), "set", "key [count]",
     "Removes and returns random members.", cheap(elements_of_pop)},
    {"SRANDMEMBER", -2, srandmember, readonly, key_at(1, RO | access), "set", "key [count]",
     "Returns random members."},
    {"SREM", -3, srem, write | fast, key_at(1, RW | delete_), "set", "key member [member ...]",
     "Removes members.", cheap()},
    {"SSCAN", -3, sscan, readonly, key_at(1, RO | access), "set", "key cursor [MATCH pattern] [COUNT count]",
     "Scans members with a cursor."},
    {"SUNION", -2, sunion, readonly, keys_from(1, RO | access), "set", "key [key ...]",
     "Computes the union of sets."},
    {"SUNIONSTORE", -3, sunionstore, write | denyoom, key_at(1, OW | update) + keys_from(2, RO | access),
     "set", "destination key [key ...]", "Like SUNION, but stores the result."},
};

} // namespace

} // namespace troupe::store::sets

namespace troupe::store {
std::span<const command_info> set_commands() { return sets::command_defs; }
} // namespace troupe::store
