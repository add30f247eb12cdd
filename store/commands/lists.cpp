// List commands.

#include "store/commands.hpp"
#include "store/commands/arguments.hpp"
#include "store/commands/pick.hpp"
#include "store/commands/waiting.hpp"
#include "store/lua/meter.hpp"

namespace troupe::kv::lists {

namespace {

enum class side : unsigned char { left, right };

side side_at(const call& c, std::size_t n) {
  if (c.is(n, "LEFT"))
    return side::left;
  if (c.is(n, "RIGHT"))
    return side::right;
  throw refusal::syntax();
}

void push(list& l, side where, std::string_view element) {
  l.insert(where == side::left ? 0 : l.size(), element);
}

/// Precondition: the list is not empty.
std::string pop(list& l, side where) {
  const auto place = where == side::left ? 0 : l.size() - 1;
  std::string element(l.at(place));
  l.erase(place);
  return element;
}

void answer_size(call& c, std::size_t size) { c.out.integer(static_cast<std::int64_t>(size)); }

void push_all(call& c, side where, bool only_old) {
  auto l = c.change<list>(c[1]);
  if (!only_old || l.exists())
    for (const auto element : c.from(2))
      push(l.change(), where, element);
  answer_size(c, l->size());
}
void lpush(call& c) { push_all(c, side::left, false); }
void rpush(call& c) { push_all(c, side::right, false); }
void lpushx(call& c) { push_all(c, side::left, true); }
void rpushx(call& c) { push_all(c, side::right, true); }

void pop_several(call& c, writing<list>& l, side where, std::size_t count) {
  const auto popped = std::min(count, l->size());
  c.out.array(popped);
  for (std::size_t n = 0; n < popped; ++n)
    c.out.text(pop(l.change(), where));
}

void pop(call& c, side where) {
  if (c.size() > 3)
    throw refusal::wrong_arity(c.name());
  const auto count = c.size() == 3 ? c.natural(2) : 1;
  auto l = c.change<list>(c[1]);
  if (!l.exists())
    c.size() == 3 ? c.out.null_array() : c.out.null();
  else if (c.size() == 3)
    pop_several(c, l, where, count);
  else
    c.out.text(pop(l.change(), where));
}
void lpop(call& c) { pop(c, side::left); }
void rpop(call& c) { pop(c, side::right); }

/// `numkeys key [key ...] <LEFT | RIGHT> [COUNT count]` starts at `index`. In BLMPOP the timeout precedes it.
void pop_from_first(call& c, std::size_t n) {
  const several_keys asked(c, n);
  const auto from = side_at(c, asked.end);
  const auto count = asked.count(c);
  if (n == 2)
    parse_timeout(c[1]);
  const auto key = first_with<list>(c, asked.keys);
  if (!key) {
    c.out.null_array();
    return;
  }
  auto l = c.change<list>(*key);
  c.out.array(2);
  c.out.text(*key);
  pop_several(c, l, from, count);
}
void lmpop(call& c) { pop_from_first(c, 1); }
void blmpop(call& c) { pop_from_first(c, 2); }

/// `BLPOP key [key ...] timeout`
void pop_or_wait(call& c, side where) {
  parse_timeout(c[c.size() - 1]);
  const auto key = first_with<list>(c, c.from(1).first(c.size() - 2));
  if (!key) {
    c.out.null_array();
    return;
  }
  auto l = c.change<list>(*key);
  c.out.array(2);
  c.out.text(*key);
  c.out.text(pop(l.change(), where));
}
void blpop(call& c) { pop_or_wait(c, side::left); }
void brpop(call& c) { pop_or_wait(c, side::right); }

void move(call& c, side from, side to) {
  const bool is_rotation = c[1] == c[2];
  if (!first_with<list>(c, c.from(1).first(1))) {
    c.out.null();
    return;
  }
  auto source = c.change<list>(c[1]);
  c.budget().visit(0, source->at(from == side::left ? 0 : source->size() - 1).size());
  if (is_rotation) {
    const auto element = pop(source.change(), from);
    push(source.change(), to, element);
    c.out.text(element);
    return;
  }
  auto destination = c.change<list>(c[2]);
  const auto element = pop(source.change(), from);
  push(destination.change(), to, element);
  c.out.text(element);
}
void lmove(call& c) { move(c, side_at(c, 3), side_at(c, 4)); }
void rpoplpush(call& c) { move(c, side::right, side::left); }
void blmove(call& c) {
  const auto from = side_at(c, 3);
  const auto to = side_at(c, 4);
  parse_timeout(c[5]);
  move(c, from, to);
}
void brpoplpush(call& c) {
  parse_timeout(c[3]);
  rpoplpush(c);
}

void llen(call& c) {
  const auto* const l = c.find<list>(c[1]);
  answer_size(c, l ? l->size() : 0);
}

/// A negative index counts from the end. Returns nullopt if it is out of range.
std::optional<std::size_t> place(const list& l, std::int64_t n) {
  const auto size = static_cast<std::int64_t>(l.size());
  n = n < 0 ? n + size : n;
  if (n < 0 || n >= size)
    return {};
  return static_cast<std::size_t>(n);
}

void lindex(call& c) {
  const auto* const l = c.find<list>(c[1]);
  const auto at = l ? place(*l, c.integer(2)) : std::nullopt;
  at ? c.out.text(l->at(*at)) : c.out.null();
}

void lset(call& c) {
  auto l = c.change<list>(c[1]);
  if (!l.exists())
    throw refusal::no_such_key();
  const auto at = place(*l, c.integer(2));
  if (!at)
    throw refusal::out_of_range();
  l.change().replace(*at, c[3]);
  c.out.ok();
}

void lrange(call& c) {
  const auto first = c.integer(2);
  const auto last = c.integer(3);
  const auto* const l = c.find<list>(c[1]);
  const auto range = rank_range(first, last, l ? l->size() : 0);
  c.out.array(range.size());
  if (range.size() > 0)
    for (auto element = l->all().from(range.begin); element.rank() < range.end; ++element)
      c.out.text(element->value.view());
}

/// Whether copying the elements in [begin, end) costs less than erasing all others.
bool is_cheap_to_copy(const list& elements, std::size_t begin, std::size_t end) {
  if (end - begin >= elements.size() / 2)
    return false;
  std::size_t bytes = 0;
  for (auto n = begin; n < end; ++n)
    bytes += elements.at(n).size();
  constexpr std::size_t bytes_per_erasure = 16;
  return bytes <= bytes_per_erasure * elements.size();
}

void ltrim(call& c) {
  const auto first = c.integer(2);
  const auto last = c.integer(3);
  auto l = c.change<list>(c[1]);
  if (l.exists()) {
    const auto range = rank_range(first, last, l->size());
    auto& changed = l.change();
    if (is_cheap_to_copy(changed, range.begin, range.end)) {
      // Copy the few remaining elements to a new list, and free the old one lazily.
      list rest;
      for (auto n = range.begin; n < range.end; ++n)
        push(rest, side::right, changed.at(n));
      std::swap(changed, rest);
      c.discard(std::move(rest));
    } else {
      while (changed.size() > range.end)
        changed.erase(changed.size() - 1);
      for (std::size_t n = 0; n < range.begin; ++n)
        changed.erase(0);
    }
  }
  c.out.ok();
}

/// One comparison of a linear search, charged to the budget.
bool is_match(const call& command, const text& element, std::string_view wanted) {
  command.budget().spend(1 + (element.size() == wanted.size() ? script::meter::for_bytes(wanted.size()) : 0));
  return element.view() == wanted;
}

void linsert(call& c) {
  const bool is_after = c.is(2, "AFTER");
  if (!is_after && !c.is(2, "BEFORE"))
    throw refusal::syntax();
  auto l = c.change<list>(c[1]);
  const auto found = std::find_if(l->all().begin(), l->all().end(),
                                  [&](const auto& element) { return is_match(c, element.value, c[3]); });
  if (!l.exists()) {
    c.out.integer(0);
  } else if (found == l->all().end()) {
    c.out.integer(-1);
  } else {
    l.change().insert(found.rank() + is_after, c[4]);
    answer_size(c, l->size());
  }
}

void lrem(call& c) {
  const auto count = c.integer(2);
  const auto most = count == 0 ? SIZE_MAX : picked(SIZE_MAX, count);
  auto l = c.change<list>(c[1]);
  std::vector<std::size_t> places;
  if (count < 0) {
    for (auto element = l->all().end(); element.rank() > 0 && places.size() < most;)
      if (is_match(c, (--element)->value, c[3]))
        places.push_back(element.rank());
  } else {
    for (auto element = l->all().begin(); element != l->all().end() && places.size() < most; ++element)
      if (is_match(c, element->value, c[3]))
        places.push_back(element.rank());
    std::reverse(places.begin(), places.end());
  }
  for (const auto n : places) // in descending order, so that the remaining indexes stay valid
    l.change().erase(n);
  answer_size(c, places.size());
}

struct lpos_options {
  std::int64_t rank = 1;
  std::optional<std::size_t> count;
  std::size_t longest = 0; ///< 0 means unlimited

  explicit lpos_options(const call& c) {
    for (std::size_t n = 3; n < c.size(); n += 2) {
      if (n + 1 == c.size())
        throw refusal::syntax();
      if (c.is(n, "RANK")) {
        rank = c.integer(n + 1);
        if (rank == 0)
          throw refusal{
              "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use "
              "negative to start from the end of the list"};
        if (rank == INT64_MIN) // Redis cannot negate it, and skips nothing
          rank = -1;
      } else if (c.is(n, "COUNT")) {
        count = not_negative(c, n + 1, "COUNT");
      } else if (c.is(n, "MAXLEN")) {
        longest = not_negative(c, n + 1, "MAXLEN");
      } else {
        throw refusal::syntax();
      }
    }
  }
};

void lpos(call& c) {
  const lpos_options options(c);
  std::vector<std::size_t> found;
  if (const auto* const l = c.find<list>(c[1])) {
    const bool is_forward = options.rank > 0;
    const auto compared = options.longest == 0 ? l->size() : std::min(l->size(), options.longest);
    const auto most = !options.count ? 1 : *options.count == 0 ? l->size() : *options.count;
    auto skipped = picked(SIZE_MAX, options.rank) - 1;
    auto element = l->all().from(is_forward ? 0 : l->size() - 1);
    for (std::size_t n = 0; n < compared && found.size() < most; ++n) {
      if (is_match(c, element->value, c[2]) && skipped-- == 0) {
        found.push_back(element.rank());
        skipped = 0;
      }
      is_forward ? ++element : --element;
    }
  }
  if (options.count) {
    c.out.array(found.size());
    for (const auto n : found)
      answer_size(c, n);
  } else {
    found.empty() ? c.out.null() : answer_size(c, found[0]);
  }
}

constexpr key_places first{1, 1, 1};
constexpr key_places two{1, 2, 1};

constexpr auto type = list::type_name;

constexpr command_info rows[] = {
    {"BLMOVE", 6, access::writes, two, "list", "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout",
     "Blocking form of LMOVE.", blmove, false, false, type, false, 2},
    {"BLMPOP",
     -5,
     access::frees,
     {2, 2, 1},
     "list",
     "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
     "Blocking form of LMPOP.",
     blmpop,
     true,
     false,
     type,
     false,
     2},
    {"BLPOP",
     -3,
     access::frees,
     {1, -2, 1},
     "list",
     "key [key ...] timeout",
     "Pops the head of the first non-empty list, blocking if all are empty.",
     blpop,
     false,
     false,
     type,
     false,
     2},
    {"BRPOP",
     -3,
     access::frees,
     {1, -2, 1},
     "list",
     "key [key ...] timeout",
     "Pops the tail of the first non-empty list, blocking if all are empty.",
     brpop,
     false,
     false,
     type,
     false,
     2},
    {"BRPOPLPUSH", 4, access::writes, two, "list", "source destination timeout",
     "Blocking form of RPOPLPUSH.", brpoplpush, false, false, type, false, 2},
    {"LINDEX", 3, access::reads, first, "list", "key index", "Returns the element at an index.", lindex},
    {"LINSERT", 5, access::writes, first, "list", "key <BEFORE | AFTER> pivot element",
     "Inserts an element next to a pivot element.", linsert, false, true},
    {"LLEN", 2, access::reads, first, "list", "key", "Returns the length of a list.", llen},
    {"LMOVE", 5, access::writes, two, "list", "source destination <LEFT | RIGHT> <LEFT | RIGHT>",
     "Moves an element from one list to another.", lmove},
    {"LMPOP",
     -4,
     access::frees,
     {1, 1, 1},
     "list",
     "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
     "Pops elements from the first non-empty list.",
     lmpop,
     true},
    {"LPOP", -2, access::frees, first, "list", "key [count]", "Removes and returns the first elements.",
     lpop},
    {"LPOS", -3, access::reads, first, "list", "key element [RANK rank] [COUNT num-matches] [MAXLEN len]",
     "Finds the indexes at which an element occurs.", lpos, false, true},
    {"LPUSH", -3, access::writes, first, "list", "key element [element ...]",
     "Pushes elements onto the head of a list.", lpush},
    {"LPUSHX", -3, access::writes, first, "list", "key element [element ...]",
     "Like LPUSH, but only if the list exists.", lpushx},
    {"LRANGE", 4, access::reads, first, "list", "key start stop", "Returns the elements in an index range.",
     lrange},
    {"LREM", 4, access::frees, first, "list", "key count element", "Removes occurrences of an element.", lrem,
     false, true},
    {"LSET", 4, access::writes, first, "list", "key index element", "Replaces the element at an index.",
     lset},
    {"LTRIM", 4, access::frees, first, "list", "key start stop", "Trims a list to an index range.", ltrim},
    {"RPOP", -2, access::frees, first, "list", "key [count]", "Removes and returns the last elements.", rpop},
    {"RPOPLPUSH", 3, access::writes, two, "list", "source destination",
     "Moves the last element of a list to the front of another.", rpoplpush},
    {"RPUSH", -3, access::writes, first, "list", "key element [element ...]",
     "Pushes elements onto the tail of a list.", rpush},
    {"RPUSHX", -3, access::writes, first, "list", "key element [element ...]",
     "Like RPUSH, but only if the list exists.", rpushx},
};

} // namespace

} // namespace troupe::kv::lists

namespace troupe::kv {
std::span<const command_info> list_commands() { return lists::rows; }
} // namespace troupe::kv
