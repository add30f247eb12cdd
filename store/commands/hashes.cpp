// Hash commands.

#include "store/commands.hpp"
#include "store/commands/pick.hpp"
#include "store/commands/scan.hpp"
#include "store/long_number.hpp"
#include "store/numbers.hpp"

namespace troupe::kv::hashes {

namespace {

void answer(call& c, const text* value) { value ? c.out.text(value->view()) : c.out.null(); }

const text* find(const call& c, std::string_view key, std::string_view field) {
  const auto* const h = c.find<hash>(key);
  return h ? h->find(field) : nullptr;
}

std::size_t size(const call& c) {
  const auto* const h = c.find<hash>(c[1]);
  return h ? h->size() : 0;
}

/// Sets all fields, and returns how many are new.
std::int64_t set_fields(call& c) {
  if (c.size() % 2 != 0)
    throw refusal::wrong_arity(c.name());
  auto h = c.change<hash>(c[1]);
  std::int64_t added = 0;
  for (std::size_t n = 2; n < c.size(); n += 2)
    added += h.change().put(c[n], text(c[n + 1]));
  return added;
}

void hset(call& c) { c.out.integer(set_fields(c)); }

void hmset(call& c) {
  set_fields(c);
  c.out.ok();
}

void hsetnx(call& c) {
  auto h = c.change<hash>(c[1]);
  const bool is_new = !h->contains(c[2]);
  if (is_new)
    h.change().put(c[2], text(c[3]));
  c.out.integer(is_new);
}

void hget(call& c) { answer(c, find(c, c[1], c[2])); }

void hmget(call& c) {
  const auto* const h = c.find<hash>(c[1]);
  c.out.array(c.size() - 2);
  for (const auto field : c.from(2))
    answer(c, h ? h->find(field) : nullptr);
}

void hdel(call& c) {
  auto h = c.change<hash>(c[1]);
  std::int64_t deleted = 0;
  for (const auto field : c.from(2))
    if (h->contains(field))
      deleted += h.change().erase(field);
  c.out.integer(deleted);
}

void hlen(call& c) { c.out.integer(static_cast<std::int64_t>(size(c))); }

void hstrlen(call& c) {
  const auto* const value = find(c, c[1], c[2]);
  c.out.integer(value ? static_cast<std::int64_t>(value->size()) : 0);
}

void hexists(call& c) { c.out.integer(find(c, c[1], c[2]) != nullptr); }

void hgetall(call& c) {
  c.out.map(size(c));
  if (const auto* const h = c.find<hash>(c[1]))
    for (const auto& field : h->all()) {
      c.out.text(field.key.view());
      c.out.text(field.value.view());
    }
}

void hkeys(call& c) {
  c.out.array(size(c));
  if (const auto* const h = c.find<hash>(c[1]))
    for (const auto& field : h->all())
      c.out.text(field.key.view());
}

void hvals(call& c) {
  c.out.array(size(c));
  if (const auto* const h = c.find<hash>(c[1]))
    for (const auto& field : h->all())
      c.out.text(field.value.view());
}

void hincrby(call& c) {
  const auto difference = c.integer(3);
  auto h = c.change<hash>(c[1]);
  const auto* const old = h->find(c[2]);
  const auto number = old ? parse_integer(old->view()) : 0;
  if (!number)
    throw refusal{"ERR hash value is not an integer"};
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*number, difference, &sum))
    throw refusal{"ERR increment or decrement would overflow"};
  h.change().put(c[2], text(std::to_string(sum)));
  c.out.integer(sum);
}

void hincrbyfloat(call& c) {
  const auto difference = add_long_numbers("0", c[3]);
  if (!difference)
    throw refusal::no_number();
  if (difference->empty())
    throw refusal{"ERR value is NaN or Infinity"};
  auto h = c.change<hash>(c[1]);
  const auto* const old = h->find(c[2]);
  const auto sum = add_long_numbers(old ? old->view() : "0", c[3]);
  if (!sum)
    throw refusal{"ERR hash value is not a float"};
  if (sum->empty())
    throw refusal{"ERR increment would produce NaN or Infinity"};
  c.budget().grow(c[3].size() + (old ? old->size() : 0), sum->size());
  h.change().put(c[2], text(*sum));
  c.out.text(*sum);
}

void hrandfield(call& c) {
  const auto count = pick_count(c, 2, "WITHVALUES");
  const bool has_values = c.size() == 4;
  const auto* const h = c.find<hash>(c[1]);
  if (!h) {
    c.size() > 2 ? c.out.array(0) : c.out.null();
    return;
  }
  if (has_values)
    c.out.pairs(picked(h->size(), count));
  else if (c.size() > 2)
    c.out.array(picked(h->size(), count));
  pick(c, h->size(), count, [&](std::size_t rank) {
    const auto& field = h->all().at(rank);
    c.out.text(field.key.view());
    if (has_values)
      c.out.text(field.value.view());
  });
}

void hscan(call& c) {
  scan_members<hash>(c, [](auto& found, const auto& field) {
    found.insert(found.end(), {field.key.view(), field.value.view()});
  });
}

constexpr key_places first{1, 1, 1};

constexpr command_info rows[] = {
    {"HDEL", -3, access::frees, first, "hash", "key field [field ...]", "Deletes fields of a hash.", hdel},
    {"HEXISTS", 3, access::reads, first, "hash", "key field", "Returns whether a field exists.", hexists},
    {"HGET", 3, access::reads, first, "hash", "key field", "Returns the value of a field.", hget},
    {"HGETALL", 2, access::reads, first, "hash", "key", "Returns all fields with their values.", hgetall},
    {"HINCRBY", 4, access::writes, first, "hash", "key field increment",
     "Adds an integer to a field's value.", hincrby},
    {"HINCRBYFLOAT", 4, access::writes, first, "hash", "key field increment",
     "Adds a floating-point number to a field's value.", hincrbyfloat},
    {"HKEYS", 2, access::reads, first, "hash", "key", "Returns all fields.", hkeys},
    {"HLEN", 2, access::reads, first, "hash", "key", "Returns the number of fields.", hlen},
    {"HMGET", -3, access::reads, first, "hash", "key field [field ...]", "Returns the values of fields.",
     hmget},
    {"HMSET", -4, access::writes, first, "hash", "key field value [field value ...]",
     "Deprecated form of HSET.", hmset},
    {"HRANDFIELD", -2, access::reads, first, "hash", "key [count [WITHVALUES]]", "Returns random fields.",
     hrandfield},
    {"HSCAN", -3, access::reads, first, "hash", "key cursor [MATCH pattern] [COUNT count]",
     "Scans fields and values with a cursor.", hscan},
    {"HSET", -4, access::writes, first, "hash", "key field value [field value ...]", "Sets fields of a hash.",
     hset},
    {"HSETNX", 4, access::writes, first, "hash", "key field value", "Sets a field if it doesn't exist.",
     hsetnx},
    {"HSTRLEN", 3, access::reads, first, "hash", "key field", "Returns the length of a field's value.",
     hstrlen},
    {"HVALS", 2, access::reads, first, "hash", "key", "Returns the values of all fields.", hvals},
};

} // namespace

} // namespace troupe::kv::hashes

namespace troupe::kv {
std::span<const command_info> hash_commands() { return hashes::rows; }
} // namespace troupe::kv
