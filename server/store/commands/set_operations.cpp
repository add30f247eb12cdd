// Union, intersection and difference of sorted sets. Plain sets are accepted as inputs, with a score of 1.

#include "server/store/commands/arguments.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <cmath>
#include <deque>

namespace troupe::store::set_operations {

namespace {

/// An input set or sorted set. Both pointers are null if the key does not exist.
struct source {
  const sorted_set* zset = nullptr;
  const set* plain_set = nullptr;
  double weight = 1;
  /// Otherwise a large input is visited in hash order, in which the lookups in the others are much faster.
  bool is_visited_by_rank = false;

  std::size_t size() const { return zset ? zset->size() : plain_set ? plain_set->size() : 0; }
  /// Returns the weighted score, or nullopt for a non-member. As in Redis, 0 times an infinite weight is NaN
  /// here, which makes a sum 0.
  std::optional<double> score(meter& usage, std::string_view member) const {
    usage.poll();
    if (plain_set)
      return plain_set->contains(member) ? std::optional(weight) : std::nullopt;
    const auto found = zset ? zset->score(member) : std::nullopt;
    return found ? std::optional(weight * *found) : std::nullopt;
  }
  template <class F>
  void for_each(F callback) const {
    if (plain_set)
      plain_set->for_each([&](std::string_view member) { callback(member, weighted(1)); });
    else if (zset && zset->scan_index() && !is_visited_by_rank)
      for (const auto& stored : *zset->scan_index())
        callback(stored.key.view(), weighted(stored.value));
    else if (zset)
      zset->for_each(
          [&](const scored_member& element) { callback(element.member, weighted(element.score)); });
  }

 private:
  double weighted(double score) const {
    const double product = weight * score;
    return std::isnan(product) ? 0 : product;
  }
};

enum class aggregate : unsigned char { sum, min, max };

double combine(aggregate aggregation, double accumulated, double score) {
  switch (aggregation) {
  case aggregate::min:
    return std::min(accumulated, score);
  case aggregate::max:
    return std::max(accumulated, score);
  default:
    return std::isnan(accumulated + score) ? 0 : accumulated + score; // inf + -inf
  }
}

/// Parses `numkeys key... [WEIGHTS weight...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES] [LIMIT limit]`. Each
/// command allows a subset of the options.
struct arguments {
  meter& usage;
  std::vector<source> sources;
  aggregate aggregation = aggregate::sum;
  bool with_scores = false;
  std::size_t limit = 0;

  struct allowed_options {
    bool weights = false;
    bool scores = false;
    bool limit = false;
  };

  /// @param first  the position of `numkeys`
  arguments(const command_context& ctx, std::size_t first, allowed_options allowed) : usage(ctx.meter()) {
    const auto count = ctx.integer_arg(first);
    if (count < 1)
      throw command_error{fmt::format("ERR at least 1 input key is needed for '{}' command", ctx.name())};
    const auto numkeys = static_cast<std::size_t>(count);
    if (numkeys > ctx.size() - first - 1)
      throw command_error::syntax();
    for (const auto key : ctx.args_from(first + 1).first(numkeys)) {
      const auto stored = ctx.db().find(key);
      source input{stored ? stored->value.as<sorted_set>() : nullptr,
                   stored ? stored->value.as<set>() : nullptr};
      if (stored && !input.zset && !input.plain_set)
        throw command_error::wrong_type();
      sources.push_back(input);
    }
    for (option_cursor args(ctx, first + 1 + numkeys); !args.at_end();) {
      if (allowed.weights && args.accept("WEIGHTS", numkeys)) {
        for (auto& input : sources)
          input.weight = parse_weight(args.take_text());
      } else if (allowed.weights && args.accept("AGGREGATE", 1)) {
        aggregation = parse_aggregate(ctx, args.take());
      } else if (allowed.limit && args.accept("LIMIT", 1)) {
        limit = non_negative_arg(ctx, args.take(), "LIMIT");
      } else if (!allowed.scores || !args.accept_flag("WITHSCORES", with_scores)) {
        throw command_error::syntax();
      }
    }
  }

 private:
  static double parse_weight(std::string_view arg) {
    if (const auto number = parse_double(arg))
      return *number;
    throw command_error{"ERR weight value is not a float"};
  }
  static aggregate parse_aggregate(const command_context& ctx, std::size_t index) {
    if (ctx.arg_is(index, "SUM"))
      return aggregate::sum;
    if (ctx.arg_is(index, "MIN"))
      return aggregate::min;
    if (ctx.arg_is(index, "MAX"))
      return aggregate::max;
    throw command_error::syntax();
  }
};

/// The order affects floating-point rounding. Redis sums from the smallest input to the largest.
void sort_by_size(std::vector<source>& sources) {
  std::stable_sort(sources.begin(), sources.end(),
                   [](const source& a, const source& b) { return a.size() < b.size(); });
}

/// Calls `callback` with each member of the intersection and its score, until it returns false.
template <class F>
void intersect(arguments& args, F callback) {
  sort_by_size(args.sources);
  bool keep_going = true;
  args.sources[0].for_each([&](std::string_view member, double score) {
    if (!keep_going)
      return;
    args.usage.poll();
    for (std::size_t n = 1; n < args.sources.size(); ++n) {
      const auto other = args.sources[n].score(args.usage, member);
      if (!other)
        return;
      score = combine(args.aggregation, score, *other);
    }
    keep_going = callback(member, score);
  });
}

/// Receives each member of a result once, in any order.
using member_sink = std::function<void(std::string_view member, double score)>;
using operation = void(arguments&, const member_sink&);

void intersection(arguments& args, const member_sink& add) {
  intersect(args, [&](std::string_view member, double score) {
    add(member, score);
    return true;
  });
}

void union_of(arguments& args, const member_sink& add) {
  sort_by_size(args.sources);
  member_map<double> scores;
  for (const auto& input : args.sources)
    input.for_each([&](std::string_view member, double score) {
      args.usage.poll();
      if (const auto* const other = scores.find(member))
        scores.put(member, combine(args.aggregation, *other, score));
      else
        scores.insert(hashed_key(hashed_key_view(member)), score);
    });
  for (const auto& member : scores.entries())
    add(member.key.view(), member.value);
}

void difference(arguments& args, const member_sink& add) {
  args.sources[0].for_each([&](std::string_view member, double score) {
    const bool is_excluded =
        std::any_of(args.sources.begin() + 1, args.sources.end(),
                    [&](const source& input) { return input.score(args.usage, member); });
    if (!is_excluded)
      add(member, score);
  });
}

void reply_result(command_context& ctx, operation* compute, bool allows_weights) {
  arguments args(ctx, 1, {allows_weights, true, false});
  std::deque<std::pair<double, compact_string>> result; // it grows without a large allocation
  compute(args, [&](std::string_view member, double score) {
    args.usage.poll();
    result.emplace_back(score + 0.0, member); // a sorted set has no -0
  });
  constexpr std::size_t comparisons_per_poll = 32;
  std::size_t comparisons = 0;
  std::sort(result.begin(), result.end(), [&](const auto& left, const auto& right) {
    if (++comparisons % comparisons_per_poll == 0)
      args.usage.poll();
    return left < right;
  });
  args.with_scores ? ctx.out.pairs(result.size()) : ctx.out.array(result.size());
  for (const auto& [score, member] : result) {
    ctx.out.bulk(member.view());
    if (args.with_scores)
      ctx.out.number(score);
  }
}
void zinter(command_context& ctx) { reply_result(ctx, intersection, true); }
void zunion(command_context& ctx) { reply_result(ctx, union_of, true); }
void zdiff(command_context& ctx) { reply_result(ctx, difference, false); }

void compute_and_store(command_context& ctx, operation* compute, bool allows_weights) {
  arguments args(ctx, 2, {allows_weights, false, false});
  for (auto& input : args.sources) // the order decides the shape of the result's tree; see zset_range.cpp
    input.is_visited_by_rank = true;
  sorted_set result;
  compute(args, [&](std::string_view member, double score) {
    args.usage.poll();
    result.put(member, score);
  });
  store_result(ctx, ctx[1], std::move(result));
}
void zinterstore(command_context& ctx) { compute_and_store(ctx, intersection, true); }
void zunionstore(command_context& ctx) { compute_and_store(ctx, union_of, true); }
void zdiffstore(command_context& ctx) { compute_and_store(ctx, difference, false); }

void zintercard(command_context& ctx) {
  arguments args(ctx, 1, {false, false, true});
  std::size_t size = 0;
  intersect(args, [&](std::string_view, double) { return ++size != args.limit; });
  ctx.out.integer(static_cast<std::int64_t>(size));
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"ZDIFF", -3, zdiff, readonly, numkeys_at(1, RO | access), "sorted-set",
     "numkeys key [key ...] [WITHSCORES]", "Subtracts the other sorted sets from the first."},
    {"ZDIFFSTORE", -4, zdiffstore, write | denyoom, key_at(1, OW | update) + numkeys_at(2, RO | access),
     "sorted-set", "destination numkeys key [key ...]", "Like ZDIFF, but stores the result."},
    {"ZINTER", -3, zinter, readonly, numkeys_at(1, RO | access), "sorted-set",
     "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
     "Computes the intersection of sorted sets."},
    {"ZINTERCARD", -3, zintercard, readonly, numkeys_at(1, RO | access), "sorted-set",
     "numkeys key [key ...] [LIMIT limit]", "Counts the members common to all sorted sets."},
    {"ZINTERSTORE", -4, zinterstore, write | denyoom, key_at(1, OW | update) + numkeys_at(2, RO | access),
     "sorted-set",
     "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
     "Like ZINTER, but stores the result."},
    {"ZUNION", -3, zunion, readonly, numkeys_at(1, RO | access), "sorted-set",
     "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
     "Computes the union of sorted sets."},
    {"ZUNIONSTORE", -4, zunionstore, write | denyoom, key_at(1, OW | update) + numkeys_at(2, RO | access),
     "sorted-set",
     "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
     "Like ZUNION, but stores the result."},
};

} // namespace

} // namespace troupe::store::set_operations

namespace troupe::store {
std::span<const command_info> set_operation_commands() { return set_operations::command_defs; }
} // namespace troupe::store
