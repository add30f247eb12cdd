// Union, intersection and difference of sorted sets. Plain sets are accepted as inputs, with a score of 1.

#include "store/commands.hpp"
#include "store/commands/arguments.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <cmath>

namespace troupe::kv::combining {

namespace {

/// An input set or sorted set. Both pointers are null if the key does not exist.
struct source {
  const sorted_set* ranked = nullptr;
  const set* plain = nullptr;
  double weight = 1;

  std::size_t size() const { return ranked ? ranked->size() : plain ? plain->size() : 0; }
  /// Returns the weighted score, or nullopt for a non-member. As in Redis, 0 times an infinite weight is NaN
  /// here, which makes a sum 0.
  std::optional<double> score(const name& member) const {
    if (plain)
      return plain->all().find(member) ? std::optional(weight) : std::nullopt;
    const auto* const found = ranked ? ranked->scores().all().find(member) : nullptr;
    return found ? std::optional(weight * found->value) : std::nullopt;
  }
  template <class F>
  void for_each(F f) const {
    if (plain)
      for (const auto& member : plain->all())
        f(member.key, weighted(1));
    else if (ranked)
      for (const auto& member : ranked->scores().all())
        f(member.key, weighted(member.value));
  }

 private:
  double weighted(double score) const {
    const double product = weight * score;
    return std::isnan(product) ? 0 : product;
  }
};

enum class aggregate : unsigned char { sum, min, max };

double combine(aggregate how, double a, double b) {
  switch (how) {
  case aggregate::min:
    return std::min(a, b);
  case aggregate::max:
    return std::max(a, b);
  default:
    return std::isnan(a + b) ? 0 : a + b; // inf + -inf
  }
}

/// Parses `numkeys key... [WEIGHTS weight...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES] [LIMIT limit]`. Each
/// command allows a subset of the options.
struct arguments {
  budget& allowance;
  std::vector<source> sources;
  aggregate how = aggregate::sum;
  bool has_scores = false;
  std::size_t limit = 0;

  struct allowed {
    bool weights = false;
    bool scores = false;
    bool limit = false;
  };

  /// @param first  the position of `numkeys`
  arguments(const call& c, std::size_t first, allowed may_have) : allowance(c.budget()) {
    const auto count = c.integer(first);
    if (count < 1)
      throw refusal{fmt::format("ERR at least 1 input key is needed for '{}' command", c.name())};
    const auto keys = static_cast<std::size_t>(count);
    if (keys > c.size() - first - 1)
      throw refusal::syntax();
    for (const auto key : c.from(first + 1).first(keys)) {
      const auto* const i = c.db().find(key);
      source s{i ? i->value.as<sorted_set>() : nullptr, i ? i->value.as<set>() : nullptr};
      if (i && !s.ranked && !s.plain)
        throw refusal::wrong_type();
      sources.push_back(s);
    }
    for (auto n = first + 1 + keys; n < c.size(); ++n) {
      if (may_have.weights && c.is(n, "WEIGHTS") && n + keys < c.size()) {
        for (auto& s : sources)
          s.weight = weight(c[++n]);
      } else if (may_have.weights && c.is(n, "AGGREGATE") && n + 1 < c.size()) {
        how = aggregate_at(c, ++n);
      } else if (may_have.scores && c.is(n, "WITHSCORES")) {
        has_scores = true;
      } else if (may_have.limit && c.is(n, "LIMIT") && n + 1 < c.size()) {
        limit = not_negative(c, ++n, "LIMIT");
      } else {
        throw refusal::syntax();
      }
    }
  }

 private:
  static double weight(std::string_view word) {
    if (const auto number = parse_number(word))
      return *number;
    throw refusal{"ERR weight value is not a float"};
  }
  static aggregate aggregate_at(const call& c, std::size_t n) {
    if (c.is(n, "SUM"))
      return aggregate::sum;
    if (c.is(n, "MIN"))
      return aggregate::min;
    if (c.is(n, "MAX"))
      return aggregate::max;
    throw refusal::syntax();
  }
};

/// The order affects floating-point rounding. Redis sums from the smallest input to the largest.
void sort_by_size(std::vector<source>& sources) {
  std::stable_sort(sources.begin(), sources.end(),
                   [](const source& a, const source& b) { return a.size() < b.size(); });
}

/// Calls `callback` with each member of the intersection and its score, until it returns false.
template <class F>
void intersect(arguments& a, F f) {
  sort_by_size(a.sources);
  bool goes_on = true;
  a.allowance.spend(a.sources[0].size());
  a.sources[0].for_each([&](const name& member, double score) {
    if (!goes_on)
      return;
    for (std::size_t n = 1; n < a.sources.size(); ++n) {
      a.allowance.visit(1, member.bytes.size());
      const auto other = a.sources[n].score(member);
      if (!other)
        return;
      score = combine(a.how, score, *other);
    }
    goes_on = f(member, score);
  });
}

void add_member(budget& allowance, sorted_set& result, const name& member, double score) {
  allowance.visit(2, member.bytes.size()); // a sorted set has two trees
  result.put(member.view(), score);
  allowance.require_memory(result.bytes());
}

sorted_set intersection(arguments& a) {
  sorted_set all;
  intersect(a, [&](const name& member, double score) {
    add_member(a.allowance, all, member, score);
    return true;
  });
  return all;
}

sorted_set union_of(arguments& a) {
  sort_by_size(a.sources);
  members<double> scores;
  for (const auto& s : a.sources)
    s.for_each([&](const name& member, double score) {
      a.allowance.visit(2, member.bytes.size());
      const auto* const other = scores.find(member.view());
      scores.put(member.view(), other ? combine(a.how, *other, score) : score);
      a.allowance.require_memory(scores.bytes());
    });
  sorted_set all;
  for (const auto& member : scores.all())
    add_member(a.allowance, all, member.key, member.value);
  return all;
}

sorted_set difference(arguments& a) {
  sorted_set all;
  a.sources[0].for_each([&](const name& member, double score) {
    const bool is_elsewhere = std::any_of(a.sources.begin() + 1, a.sources.end(), [&](const source& s) {
      a.allowance.visit(1, member.bytes.size());
      return s.score(member);
    });
    if (!is_elsewhere)
      add_member(a.allowance, all, member, score);
  });
  return all;
}

using operation = sorted_set(arguments&);

void answer(call& c, operation* combined, bool may_have_weights) {
  arguments a(c, 1, {may_have_weights, true, false});
  const auto all = combined(a);
  a.has_scores ? c.out.pairs(all.size()) : c.out.array(all.size());
  for (const auto& member : all.ranks()) {
    c.out.text(member.key.member.view());
    if (a.has_scores)
      c.out.number(member.key.score);
  }
}
void zinter(call& c) { answer(c, intersection, true); }
void zunion(call& c) { answer(c, union_of, true); }
void zdiff(call& c) { answer(c, difference, false); }

void store_combined(call& c, operation* combined, bool may_have_weights) {
  arguments a(c, 2, {may_have_weights, false, false});
  store(c, c[1], combined(a));
}
void zinterstore(call& c) { store_combined(c, intersection, true); }
void zunionstore(call& c) { store_combined(c, union_of, true); }
void zdiffstore(call& c) { store_combined(c, difference, false); }

void zintercard(call& c) {
  arguments a(c, 1, {false, false, true});
  std::size_t size = 0;
  intersect(a, [&](const name&, double) { return ++size != a.limit; });
  c.out.integer(static_cast<std::int64_t>(size));
}

constexpr key_places numbered{1, 1, 1};
/// A destination key, followed by `numkeys` and the input keys.
constexpr key_places destination{.first = 2, .last = 2, .step = 1, .has_destination = true};

constexpr command_info rows[] = {
    {"ZDIFF", -3, access::reads, numbered, "sorted-set", "numkeys key [key ...] [WITHSCORES]",
     "Subtracts the other sorted sets from the first.", zdiff, true, true},
    {"ZDIFFSTORE", -4, access::writes, destination, "sorted-set", "destination numkeys key [key ...]",
     "Like ZDIFF, but stores the result.", zdiffstore, true, true},
    {"ZINTER", -3, access::reads, numbered, "sorted-set",
     "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
     "Computes the intersection of sorted sets.", zinter, true, true},
    {"ZINTERCARD", -3, access::reads, numbered, "sorted-set", "numkeys key [key ...] [LIMIT limit]",
     "Counts the members common to all sorted sets.", zintercard, true, true},
    {"ZINTERSTORE", -4, access::writes, destination, "sorted-set",
     "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
     "Like ZINTER, but stores the result.", zinterstore, true, true},
    {"ZUNION", -3, access::reads, numbered, "sorted-set",
     "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
     "Computes the union of sorted sets.", zunion, true, true},
    {"ZUNIONSTORE", -4, access::writes, destination, "sorted-set",
     "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
     "Like ZUNION, but stores the result.", zunionstore, true, true},
};

} // namespace

} // namespace troupe::kv::combining

namespace troupe::kv {
std::span<const command_info> combining_commands() { return combining::rows; }
} // namespace troupe::kv
