// Set commands.

#include "store/commands.hpp"
#include "store/commands/arguments.hpp"
#include "store/commands/pick.hpp"
#include "store/commands/scan.hpp"

namespace troupe::kv::sets {

namespace {

void answer_size(call& c, std::size_t size) { c.out.integer(static_cast<std::int64_t>(size)); }

void sadd(call& c) {
  auto s = c.change<set>(c[1]);
  std::int64_t added = 0;
  for (const auto member : c.from(2))
    if (!s->contains(member))
      added += s.change().put(member);
  c.out.integer(added);
}

void srem(call& c) {
  auto s = c.change<set>(c[1]);
  std::int64_t removed = 0;
  for (const auto member : c.from(2))
    if (s->contains(member))
      removed += s.change().erase(member);
  c.out.integer(removed);
}

void smove(call& c) {
  auto from = c.change<set>(c[1]);
  if (!from.exists()) {
    c.out.integer(0);
    return;
  }
  const auto* const to = c.find<set>(c[2]);
  const bool is_member = from->contains(c[3]);
  if (is_member && c[1] != c[2]) {
    from.change().erase(c[3]);
    if (!to || !to->contains(c[3]))
      c.change<set>(c[2]).change().put(c[3]);
  }
  c.out.integer(is_member);
}

void scard(call& c) {
  const auto* const s = c.find<set>(c[1]);
  answer_size(c, s ? s->size() : 0);
}

void sismember(call& c) {
  const auto* const s = c.find<set>(c[1]);
  c.out.integer(s && s->contains(c[2]));
}

void smismember(call& c) {
  const auto* const s = c.find<set>(c[1]);
  c.out.array(c.size() - 2);
  for (const auto member : c.from(2))
    c.out.integer(s && s->contains(member));
}

void answer_members(call& c, const set& s) {
  c.out.set(s.size());
  for (const auto& member : s.all())
    c.out.text(member.key.view());
}

void smembers(call& c) {
  const auto* const s = c.find<set>(c[1]);
  answer_members(c, s ? *s : set());
}

void spop(call& c) {
  if (c.size() > 3)
    throw refusal::syntax();
  const auto count = c.size() == 3 ? c.natural(2) : 1;
  auto s = c.change<set>(c[1]);
  if (!s.exists()) {
    c.size() == 3 ? c.out.set(0) : c.out.null();
    return;
  }
  const auto popped = std::min(count, s->size());
  if (c.size() == 3)
    c.out.set(popped);
  for (std::size_t n = 0; n < popped; ++n) {
    const auto member = s->all().at(c.random(s->size())).key.bytes;
    c.out.text(member.view());
    s.change().erase(member.view());
  }
}

void srandmember(call& c) {
  if (c.size() > 3)
    throw refusal::syntax();
  const auto count = pick_count(c, 2);
  const auto* const s = c.find<set>(c[1]);
  if (!s) {
    c.size() == 3 ? c.out.array(0) : c.out.null();
    return;
  }
  if (c.size() == 3)
    c.out.array(picked(s->size(), count));
  pick(c, s->size(), count, [&](std::size_t rank) { c.out.text(s->all().at(rank).key.view()); });
}

void sscan(call& c) {
  scan_members<set>(c, [](auto& found, const auto& member) { found.push_back(member.key.view()); });
}

/// Returns the set of each key, or null for a missing key.
std::vector<const set*> find_all(const call& c, word_span keys) {
  std::vector<const set*> found;
  for (const auto key : keys)
    found.push_back(c.find<set>(key));
  return found;
}

bool has_member(budget& allowance, const set* members, const name& member) {
  allowance.visit(1, member.bytes.size());
  return members && members->all().find(member);
}

/// Precondition: the member sorts after all others.
void append_member(budget& allowance, set& result, const name& member) {
  allowance.visit(1, member.bytes.size());
  result.append(member.view());
  allowance.require_memory(result.bytes());
}

/// Calls `callback` with each member of the intersection, until it returns false.
template <class F>
void intersect(budget& allowance, std::vector<const set*> sets, F f) {
  if (std::find(sets.begin(), sets.end(), nullptr) != sets.end())
    return;
  std::stable_sort(sets.begin(), sets.end(), [](auto* a, auto* b) { return a->size() < b->size(); });
  for (const auto& member : sets[0]->all()) {
    allowance.spend(1);
    const bool is_everywhere = std::all_of(sets.begin() + 1, sets.end(),
                                           [&](auto* s) { return has_member(allowance, s, member.key); });
    if (is_everywhere && !f(member.key))
      return;
  }
}

set intersection(budget& allowance, const std::vector<const set*>& sets) {
  set all;
  intersect(allowance, sets, [&](const name& member) {
    append_member(allowance, all, member);
    return true;
  });
  return all;
}

set union_of(budget& allowance, const std::vector<const set*>& sets) {
  set all;
  for (const auto* const s : sets)
    if (s && all.size() == 0)
      all = *s;
    else if (s)
      for (const auto& member : s->all()) {
        allowance.visit(1, member.key.bytes.size());
        all.put(member.key.view());
        allowance.require_memory(all.bytes());
      }
  return all;
}

set difference(budget& allowance, const std::vector<const set*>& sets) {
  set all;
  if (!sets[0])
    return all;
  for (const auto& member : sets[0]->all()) {
    const bool is_elsewhere = std::any_of(sets.begin() + 1, sets.end(),
                                          [&](auto* s) { return has_member(allowance, s, member.key); });
    if (!is_elsewhere)
      append_member(allowance, all, member.key);
  }
  return all;
}

void sinter(call& c) { answer_members(c, intersection(c.budget(), find_all(c, c.from(1)))); }
void sunion(call& c) { answer_members(c, union_of(c.budget(), find_all(c, c.from(1)))); }
void sdiff(call& c) { answer_members(c, difference(c.budget(), find_all(c, c.from(1)))); }
void sinterstore(call& c) { store(c, c[1], intersection(c.budget(), find_all(c, c.from(2)))); }
void sunionstore(call& c) { store(c, c[1], union_of(c.budget(), find_all(c, c.from(2)))); }
void sdiffstore(call& c) { store(c, c[1], difference(c.budget(), find_all(c, c.from(2)))); }

void sintercard(call& c) {
  const auto keys = positive(c, 1, "numkeys");
  if (keys > c.size() - 2)
    throw refusal{"ERR Number of keys can't be greater than number of args"};
  std::size_t limit = 0;
  for (auto n = 2 + keys; n < c.size(); n += 2) {
    if (!c.is(n, "LIMIT") || n + 1 == c.size())
      throw refusal::syntax();
    limit = not_negative(c, n + 1, "LIMIT");
  }
  std::size_t size = 0;
  intersect(c.budget(), find_all(c, c.from(2).first(keys)), [&](const name&) { return ++size != limit; });
  answer_size(c, size);
}

constexpr key_places first{1, 1, 1};
constexpr key_places all{1, -1, 1};

constexpr command_info rows[] = {
    {"SADD", -3, access::writes, first, "set", "key member [member ...]", "Adds members to a set.", sadd},
    {"SCARD", 2, access::reads, first, "set", "key", "Returns the number of members.", scard},
    {"SDIFF", -2, access::reads, all, "set", "key [key ...]", "Subtracts the other sets from the first.",
     sdiff, false, true},
    {"SDIFFSTORE", -3, access::writes, all, "set", "destination key [key ...]",
     "Like SDIFF, but stores the result.", sdiffstore, false, true},
    {"SINTER", -2, access::reads, all, "set", "key [key ...]", "Computes the intersection of sets.", sinter,
     false, true},
    {"SINTERCARD", -3, access::reads, first, "set", "numkeys key [key ...] [LIMIT limit]",
     "Counts the members common to all sets.", sintercard, true, true},
    {"SINTERSTORE", -3, access::writes, all, "set", "destination key [key ...]",
     "Like SINTER, but stores the result.", sinterstore, false, true},
    {"SISMEMBER", 3, access::reads, first, "set", "key member", "Tests a value for set membership.",
     sismember},
    {"SMEMBERS", 2, access::reads, first, "set", "key", "Returns all members.", smembers},
    {"SMISMEMBER", -3, access::reads, first, "set", "key member [member ...]",
     "Tests several values for set membership.", smismember},
    {"SMOVE",
     4,
     access::frees,
     {1, 2, 1},
     "set",
     "source destination member",
     "Moves a member to another set.",
     smove},
    {"SPOP", -2, access::frees, first, "set", "key [count]", "Removes and returns random members.", spop},
    {"SRANDMEMBER", -2, access::reads, first, "set", "key [count]", "Returns random members.", srandmember},
    {"SREM", -3, access::frees, first, "set", "key member [member ...]", "Removes members.", srem},
    {"SSCAN", -3, access::reads, first, "set", "key cursor [MATCH pattern] [COUNT count]",
     "Scans members with a cursor.", sscan},
    {"SUNION", -2, access::reads, all, "set", "key [key ...]", "Computes the union of sets.", sunion, false,
     true},
    {"SUNIONSTORE", -3, access::writes, all, "set", "destination key [key ...]",
     "Like SUNION, but stores the result.", sunionstore, false, true},
};

} // namespace

} // namespace troupe::kv::sets

namespace troupe::kv {
std::span<const command_info> set_commands() { return sets::rows; }
} // namespace troupe::kv
