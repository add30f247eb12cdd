// Sorted set commands. Union, intersection and difference are in set_operations.cpp.

#include "store/commands.hpp"
#include "store/commands/pick.hpp"
#include "store/commands/scan.hpp"
#include "store/commands/sorted_ranges.hpp"
#include "store/commands/waiting.hpp"

#include <cmath>
#include <deque>

namespace troupe::kv::sorted_sets {

namespace {

void answer_size(call& c, std::size_t size) { c.out.integer(static_cast<std::int64_t>(size)); }

struct add_options {
  bool only_new = false;
  bool only_old = false;
  bool only_greater = false;
  bool only_less = false;
  bool counts_changes = false;
  bool increments = false;
  std::size_t first_score = 2;

  explicit add_options(const call& c) {
    for (; first_score < c.size(); ++first_score) {
      if (c.is(first_score, "NX"))
        only_new = true;
      else if (c.is(first_score, "XX"))
        only_old = true;
      else if (c.is(first_score, "GT"))
        only_greater = true;
      else if (c.is(first_score, "LT"))
        only_less = true;
      else if (c.is(first_score, "CH"))
        counts_changes = true;
      else if (c.is(first_score, "INCR"))
        increments = true;
      else
        break;
    }
    const auto pairs = c.size() - first_score;
    if (pairs == 0 || pairs % 2 != 0)
      throw refusal::syntax();
    if (only_new && only_old)
      throw refusal{"ERR XX and NX options at the same time are not compatible"};
    if (only_greater + only_less + only_new > 1)
      throw refusal{"ERR GT, LT, and/or NX options at the same time are not compatible"};
    if (increments && pairs > 2)
      throw refusal{"ERR INCR option supports a single increment-element pair"};
  }
  bool allow(const double* old, double score) const {
    if (!old)
      return !only_old;
    return !only_new && !(only_greater && score <= *old) && !(only_less && score >= *old);
  }
};

double sum_of(double a, double b) {
  if (std::isnan(a + b))
    throw refusal{"ERR resulting score is not a number (NaN)"};
  return a + b;
}

void zadd(call& c) {
  const add_options options(c);
  std::vector<double> scores;
  for (auto n = options.first_score; n < c.size(); n += 2)
    scores.push_back(c.number(n));
  auto s = c.change<sorted_set>(c[1]);
  std::int64_t added = 0;
  std::int64_t changed = 0;
  std::optional<double> result;
  for (std::size_t n = 0; n < scores.size(); ++n) {
    const auto member = c[options.first_score + 2 * n + 1];
    const auto* const old = s->scores().find(member);
    const auto score = options.increments && old && !options.only_new ? sum_of(*old, scores[n]) : scores[n];
    if (!options.allow(old, score))
      continue;
    result = score;
    if (old && *old == score)
      continue;
    (old ? changed : added) += 1;
    s.change().put(member, score);
  }
  if (options.increments)
    result ? c.out.number(*result) : c.out.null();
  else
    c.out.integer(options.counts_changes ? added + changed : added);
}

void zincrby(call& c) {
  const auto difference = c.number(2);
  auto s = c.change<sorted_set>(c[1]);
  const auto* const old = s->scores().find(c[3]);
  const auto score = old ? sum_of(*old, difference) : difference;
  if (!old || *old != score)
    s.change().put(c[3], score);
  c.out.number(score);
}

void zrem(call& c) {
  auto s = c.change<sorted_set>(c[1]);
  std::int64_t removed = 0;
  for (const auto member : c.from(2))
    if (s->scores().contains(member))
      removed += s.change().erase(member);
  c.out.integer(removed);
}

void zcard(call& c) {
  const auto* const s = c.find<sorted_set>(c[1]);
  answer_size(c, s ? s->size() : 0);
}

void answer_score(call& c, const sorted_set* s, std::string_view member) {
  const auto* const score = s ? s->scores().find(member) : nullptr;
  score ? c.out.number(*score) : c.out.null();
}

void zscore(call& c) { answer_score(c, c.find<sorted_set>(c[1]), c[2]); }

void zmscore(call& c) {
  const auto* const s = c.find<sorted_set>(c[1]);
  c.out.array(c.size() - 2);
  for (const auto member : c.from(2))
    answer_score(c, s, member);
}

void zrank(call& c) {
  const auto* const s = c.find<sorted_set>(c[1]);
  s && s->scores().contains(c[2]) ? answer_size(c, s->rank(c[2])) : c.out.null();
}

void zrevrank(call& c) {
  const auto* const s = c.find<sorted_set>(c[1]);
  s && s->scores().contains(c[2]) ? answer_size(c, s->size() - 1 - s->rank(c[2])) : c.out.null();
}

void count(call& c, range_kind kind) {
  const sorted_range part(c, kind, 2);
  const auto* const s = c.find<sorted_set>(c[1]);
  answer_size(c, s ? part.ranks(*s).size() : 0);
}
void zcount(call& c) { count(c, range_kind::by_score); }
void zlexcount(call& c) { count(c, range_kind::by_member); }

void remove_range(call& c, range_kind kind) {
  const sorted_range part(c, kind, 2);
  auto s = c.change<sorted_set>(c[1]);
  const auto removed = part.ranks(*s);
  for (auto n = removed.begin; n < removed.end; ++n)
    s.change().erase(text(s->ranks().at(removed.begin).key.member).view());
  answer_size(c, removed.size());
}
void zremrangebyrank(call& c) { remove_range(c, range_kind::by_rank); }
void zremrangebyscore(call& c) { remove_range(c, range_kind::by_score); }
void zremrangebylex(call& c) { remove_range(c, range_kind::by_member); }

/// The options of ZRANGE. Legacy variants such as ZREVRANGEBYSCORE preset `kind` and `is_reversed`.
struct range_options {
  std::optional<range_kind> kind;
  std::optional<bool> is_reversed;
  bool has_scores = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1; ///< negative means unlimited

  void read(const call& c, std::size_t first, bool may_have_scores) {
    for (auto n = first; n < c.size(); ++n) {
      if (c.is(n, "WITHSCORES") && may_have_scores) {
        has_scores = true;
      } else if (c.is(n, "LIMIT") && n + 2 < c.size()) {
        offset = c.integer(n + 1);
        limit = c.integer(n + 2);
        n += 2;
      } else if (c.is(n, "REV") && !is_reversed) {
        is_reversed = true;
      } else if (c.is(n, "BYLEX") && !kind) {
        kind = range_kind::by_member;
      } else if (c.is(n, "BYSCORE") && !kind) {
        kind = range_kind::by_score;
      } else {
        throw refusal::syntax();
      }
    }
    if (limit != -1 && kind.value_or(range_kind::by_rank) == range_kind::by_rank)
      throw refusal{"ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"};
    if (has_scores && kind == range_kind::by_member)
      throw refusal{"ERR syntax error, WITHSCORES not supported in combination with BYLEX"};
  }
};

/// The members selected by a range query, in ascending or descending order.
struct selection {
  const sorted_set* from;
  range ranks;
  bool is_reversed;

  /// @param first  the argument position of the first bound
  selection(const call& c, std::string_view key, std::size_t first, const range_options& options)
      : is_reversed(options.is_reversed.value_or(false)) {
    const auto kind = options.kind.value_or(range_kind::by_rank);
    // A reversed score or lex range gives its upper bound first. A reversed rank range counts from the end
    // instead.
    const bool is_swapped = is_reversed && kind != range_kind::by_rank;
    const sorted_range part(c, kind, first + is_swapped, first + !is_swapped);
    from = c.find<sorted_set>(key);
    if (!from)
      return;
    ranks = part.ranks(*from);
    if (is_reversed && kind == range_kind::by_rank)
      ranks = {from->size() - ranks.end, from->size() - ranks.begin};
    if (kind == range_kind::by_rank)
      return; // LIMIT 0 -1 is accepted and has no effect
    const auto skipped =
        options.offset < 0 ? ranks.size() : std::min(ranks.size(), picked(SIZE_MAX, options.offset));
    (is_reversed ? ranks.end : ranks.begin) += is_reversed ? 0 - skipped : skipped;
    if (options.limit >= 0 && picked(SIZE_MAX, options.limit) < ranks.size()) {
      const auto limit = picked(SIZE_MAX, options.limit);
      is_reversed ? ranks.begin = ranks.end - limit : ranks.end = ranks.begin + limit;
    }
  }
  template <class F>
  void for_each(F f) const {
    if (ranks.size() == 0)
      return;
    auto member = from->ranks().from(is_reversed ? ranks.end - 1 : ranks.begin);
    for (std::size_t n = 0; n < ranks.size(); ++n, is_reversed ? --member : ++member)
      f(member->key);
  }
};

void answer_range(call& c, range_options options) {
  options.read(c, 4, true);
  const selection selected(c, c[1], 2, options);
  options.has_scores ? c.out.pairs(selected.ranks.size()) : c.out.array(selected.ranks.size());
  selected.for_each([&](const ranked& r) {
    c.out.text(r.member.view());
    if (options.has_scores)
      c.out.number(r.score);
  });
}
void zrange(call& c) { answer_range(c, {}); }
void zrevrange(call& c) { answer_range(c, {range_kind::by_rank, true}); }
void zrangebyscore(call& c) { answer_range(c, {range_kind::by_score, false}); }
void zrevrangebyscore(call& c) { answer_range(c, {range_kind::by_score, true}); }
void zrangebylex(call& c) { answer_range(c, {range_kind::by_member, false}); }
void zrevrangebylex(call& c) { answer_range(c, {range_kind::by_member, true}); }

void zrangestore(call& c) {
  range_options options;
  options.read(c, 5, false);
  sorted_set selected;
  selection(c, c[2], 3, options).for_each([&](const ranked& r) {
    c.budget().visit(2, r.member.size());
    selected.put(r.member.view(), r.score);
    c.budget().require_memory(selected.bytes());
  });
  store(c, c[1], std::move(selected));
}

/// Pops `count` members from one end, and appends each with its score to the reply.
void pop_several(call& c, writing<sorted_set>& s, bool from_end, std::size_t count) {
  for (std::size_t n = 0; n < count; ++n) {
    const auto popped = s->ranks().at(from_end ? s->size() - 1 : 0).key;
    c.out.text(popped.member.view());
    c.out.number(popped.score);
    s.change().erase(popped.member.view());
  }
}

void pop(call& c, bool from_end) {
  if (c.size() > 3)
    throw refusal::syntax();
  const auto count = c.size() == 3 ? c.natural(2) : 1;
  auto s = c.change<sorted_set>(c[1]);
  const auto popped = std::min(count, s->size());
  if (popped == 0)
    c.out.array(0);
  else
    c.size() == 3 ? c.out.pairs(popped) : c.out.array(2);
  pop_several(c, s, from_end, popped);
}
void zpopmin(call& c) { pop(c, false); }
void zpopmax(call& c) { pop(c, true); }

/// `numkeys key [key ...] <MIN | MAX> [COUNT count]` starts at `index`. In BZMPOP the timeout precedes it.
void pop_from_first(call& c, std::size_t n) {
  const several_keys asked(c, n);
  const bool from_end = c.is(asked.end, "MAX");
  if (!from_end && !c.is(asked.end, "MIN"))
    throw refusal::syntax();
  const auto count = asked.count(c);
  if (n == 2)
    parse_timeout(c[1]);
  const auto key = first_with<sorted_set>(c, asked.keys);
  if (!key) {
    c.out.null_array();
    return;
  }
  auto s = c.change<sorted_set>(*key);
  const auto popped = std::min(count, s->size());
  c.out.array(2);
  c.out.text(*key);
  c.out.array(popped);
  for (std::size_t i = 0; i < popped; ++i) {
    c.out.array(2); // nested in both RESP2 and RESP3
    pop_several(c, s, from_end, 1);
  }
}
void zmpop(call& c) { pop_from_first(c, 1); }
void bzmpop(call& c) { pop_from_first(c, 2); }

/// `BZPOPMIN key [key ...] timeout`
void pop_or_wait(call& c, bool from_end) {
  parse_timeout(c[c.size() - 1]);
  const auto key = first_with<sorted_set>(c, c.from(1).first(c.size() - 2));
  if (!key) {
    c.out.null_array();
    return;
  }
  auto s = c.change<sorted_set>(*key);
  c.out.array(3);
  c.out.text(*key);
  pop_several(c, s, from_end, 1);
}
void bzpopmin(call& c) { pop_or_wait(c, false); }
void bzpopmax(call& c) { pop_or_wait(c, true); }

void zrandmember(call& c) {
  const auto count = pick_count(c, 2, "WITHSCORES");
  const bool has_scores = c.size() == 4;
  const auto* const s = c.find<sorted_set>(c[1]);
  if (!s) {
    c.size() > 2 ? c.out.array(0) : c.out.null();
    return;
  }
  if (has_scores)
    c.out.pairs(picked(s->size(), count));
  else if (c.size() > 2)
    c.out.array(picked(s->size(), count));
  pick(c, s->size(), count, [&](std::size_t rank) {
    const auto& [score, member] = s->ranks().at(rank).key;
    c.out.text(member.view());
    if (has_scores)
      c.out.number(score);
  });
}

void zscan(call& c) {
  std::deque<std::string> scores; // a deque keeps the views valid until the reply is written
  scan_members<sorted_set>(c, [&scores](auto& found, const auto& member) {
    scores.push_back(to_text(member.value));
    found.insert(found.end(), {member.key.view(), scores.back()});
  });
}

constexpr key_places first{1, 1, 1};

constexpr auto type = sorted_set::type_name;

constexpr command_info rows[] = {
    {"BZMPOP",
     -5,
     access::frees,
     {2, 2, 1},
     "sorted-set",
     "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
     "Blocking form of ZMPOP.",
     bzmpop,
     true,
     false,
     type,
     false,
     2},
    {"BZPOPMAX",
     -3,
     access::frees,
     {1, -2, 1},
     "sorted-set",
     "key [key ...] timeout",
     "Pops the highest-scoring member, blocking until one is available.",
     bzpopmax,
     false,
     false,
     type,
     false,
     2},
    {"BZPOPMIN",
     -3,
     access::frees,
     {1, -2, 1},
     "sorted-set",
     "key [key ...] timeout",
     "Pops the lowest-scoring member, blocking until one is available.",
     bzpopmin,
     false,
     false,
     type,
     false,
     2},
    {"ZADD", -4, access::writes, first, "sorted-set",
     "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
     "Adds members or updates their scores.", zadd},
    {"ZCARD", 2, access::reads, first, "sorted-set", "key", "Returns the number of members.", zcard},
    {"ZCOUNT", 4, access::reads, first, "sorted-set", "key min max", "Counts the members in a score range.",
     zcount},
    {"ZINCRBY", 4, access::writes, first, "sorted-set", "key increment member",
     "Increments a member's score.", zincrby},
    {"ZLEXCOUNT", 4, access::reads, first, "sorted-set", "key min max",
     "Counts the members in a lexicographic range.", zlexcount},
    {"ZMPOP", -4, access::frees, first, "sorted-set", "numkeys key [key ...] <MIN | MAX> [COUNT count]",
     "Pops members from the first non-empty sorted set.", zmpop, true},
    {"ZMSCORE", -3, access::reads, first, "sorted-set", "key member [member ...]",
     "Returns the scores of members.", zmscore},
    {"ZPOPMAX", -2, access::frees, first, "sorted-set", "key [count]",
     "Removes and returns members with the highest scores.", zpopmax},
    {"ZPOPMIN", -2, access::frees, first, "sorted-set", "key [count]",
     "Removes and returns members with the lowest scores.", zpopmin},
    {"ZRANDMEMBER", -2, access::reads, first, "sorted-set", "key [count [WITHSCORES]]",
     "Returns random members.", zrandmember},
    {"ZRANGE", -4, access::reads, first, "sorted-set",
     "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
     "Returns the members in a rank, score or lexicographic range.", zrange},
    {"ZRANGEBYLEX", -4, access::reads, first, "sorted-set", "key min max [LIMIT offset count]",
     "Returns the members in a lexicographic range.", zrangebylex},
    {"ZRANGEBYSCORE", -4, access::reads, first, "sorted-set", "key min max [WITHSCORES] [LIMIT offset count]",
     "Returns the members in a score range.", zrangebyscore},
    {"ZRANGESTORE",
     -5,
     access::writes,
     {1, 2, 1},
     "sorted-set",
     "dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
     "Like ZRANGE, but stores the result.",
     zrangestore},
    {"ZRANK", 3, access::reads, first, "sorted-set", "key member",
     "Returns a member's rank, counted from the lowest score.", zrank},
    {"ZREM", -3, access::frees, first, "sorted-set", "key member [member ...]", "Removes members.", zrem},
    {"ZREMRANGEBYLEX", 4, access::frees, first, "sorted-set", "key min max",
     "Removes the members in a lexicographic range.", zremrangebylex},
    {"ZREMRANGEBYRANK", 4, access::frees, first, "sorted-set", "key start stop",
     "Removes the members in a rank range.", zremrangebyrank},
    {"ZREMRANGEBYSCORE", 4, access::frees, first, "sorted-set", "key min max",
     "Removes the members in a score range.", zremrangebyscore},
    {"ZREVRANGE", -4, access::reads, first, "sorted-set", "key start stop [WITHSCORES]",
     "Returns the members in a rank range, in descending order.", zrevrange},
    {"ZREVRANGEBYLEX", -4, access::reads, first, "sorted-set", "key max min [LIMIT offset count]",
     "Like ZRANGEBYLEX, but in descending order.", zrevrangebylex},
    {"ZREVRANGEBYSCORE", -4, access::reads, first, "sorted-set",
     "key max min [WITHSCORES] [LIMIT offset count]", "Like ZRANGEBYSCORE, but in descending order.",
     zrevrangebyscore},
    {"ZREVRANK", 3, access::reads, first, "sorted-set", "key member",
     "Returns a member's rank, counted from the highest score.", zrevrank},
    {"ZSCAN", -3, access::reads, first, "sorted-set", "key cursor [MATCH pattern] [COUNT count]",
     "Scans members and scores with a cursor.", zscan},
    {"ZSCORE", 3, access::reads, first, "sorted-set", "key member", "Returns the score of a member.", zscore},
};

} // namespace

} // namespace troupe::kv::sorted_sets

namespace troupe::kv {
std::span<const command_info> sorted_set_commands() { return sorted_sets::rows; }
} // namespace troupe::kv
