// Replaces Lua's ltable.c with tables that are metered and can be made read-only.
//
// Entries occupy the same slots as in stock Lua, so that `pairs` iterates in the same order as in Redis. A
// table used as a key is hashed by its address, which the arena makes deterministic.

#include "store/lua/lua_table.hpp"
#include "store/lua/lua_internals.hpp"
#include "store/lua/meter.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <climits>
#include <cmath>
#include <cstdint>
#include <cstring>

struct Node {
  lua_TValue value;
  lua_TValue key;
  Node* next; ///< the collision chain
};

/// Keys 1 to `array_size` are in the array part, all others in the hash part (`nodes`).
struct Table {
  GCObject* next;
  unsigned char type;
  unsigned char marks;
  unsigned char absent_events; ///< Lua's `flags`: a cache of the metamethods known to be absent
  unsigned char node_bits;     ///< there are 2^node_bits nodes
  Table* metatable;
  lua_TValue* array;
  Node* nodes;
  Node* last_free; ///< all free nodes precede this one
  GCObject* next_gray;
  int array_size;
};
static_assert(sizeof(Node) == 40 && sizeof(Table) == 64 && offsetof(Table, absent_events) == 10);

extern const lua_TValue luaO_nilobject_;
int luaO_rawequalObj(const lua_TValue* a, const lua_TValue* b);

namespace troupe::kv::script {

namespace {

constexpr int most_bits = 26;

/// Shared by all tables without a hash part, so that lookups need no special case.
const Node no_nodes{{{}, LUA_TNIL}, {{}, LUA_TNIL}, nullptr};

bool is_nil(const lua_TValue& v) { return v.type == LUA_TNIL; }
lua_TValue number(int n) {
  lua_TValue v{{}, LUA_TNUMBER};
  v.value.number = n;
  return v;
}

/// The key as an array index, or 0 if it is not a positive int.
int as_index(const lua_TValue& key) {
  if (key.type != LUA_TNUMBER || !(key.value.number >= 1 && key.value.number <= INT_MAX))
    return 0;
  const int n = static_cast<int>(key.value.number);
  return n == key.value.number ? n : 0;
}

std::size_t node_count(const Table& t) { return std::size_t{1} << t.node_bits; }
bool has_nodes(const Table& t) { return t.nodes != &no_nodes; }

// ---- hashing and lookup

Node* home_by_bits(const Table& t, unsigned hash) { return &t.nodes[hash & (node_count(t) - 1)]; }
/// For hashes that tend to be multiples of a power of two, such as addresses.
Node* home_by_rest(const Table& t, unsigned hash) { return &t.nodes[hash % ((node_count(t) - 1) | 1)]; }

Node* home_of_number(const Table& t, double n) {
  if (n == 0) // -0 is the same key
    return t.nodes;
  const auto halves = std::bit_cast<std::array<unsigned, 2>>(n);
  return home_by_rest(t, halves[0] + halves[1]);
}

Node* home(const Table& t, const lua_TValue& key) {
  switch (key.type) {
  case LUA_TNUMBER:
    return home_of_number(t, key.value.number);
  case LUA_TSTRING:
    return home_by_bits(t, reinterpret_cast<TString*>(key.value.object)->string.hash);
  case LUA_TBOOLEAN:
    return home_by_bits(t, static_cast<unsigned>(key.value.boolean));
  default:
    return home_by_rest(t, static_cast<unsigned>(reinterpret_cast<std::uintptr_t>(key.value.pointer)));
  }
}

template <class IsIt>
Node* find_from(Node* n, IsIt&& is_it) {
  std::uint64_t steps = 0;
  while (n && !is_it(n->key)) {
    n = n->next;
    ++steps;
  }
  if (steps > 2) // short chains are included in the cost of the instruction
    charge(steps);
  return n;
}

/// Returns null if the key is absent.
lua_TValue* find_index(const Table& t, int n) {
  if (n >= 1 && n <= t.array_size)
    return &t.array[n - 1];
  auto* const found = find_from(home_of_number(t, n), [n](const lua_TValue& key) {
    return key.type == LUA_TNUMBER && key.value.number == n;
  });
  return found ? &found->value : nullptr;
}

lua_TValue* find_string(const Table& t, const TString* s) {
  auto* const found = find_from(home_by_bits(t, s->string.hash), [s](const lua_TValue& key) {
    return key.value.object == reinterpret_cast<const GCObject*>(s) && key.type == LUA_TSTRING;
  });
  return found ? &found->value : nullptr;
}

lua_TValue* find(const Table& t, const lua_TValue& key) {
  if (key.type == LUA_TSTRING)
    return find_string(t, reinterpret_cast<TString*>(key.value.object));
  if (is_nil(key))
    return nullptr;
  if (const int n = as_index(key))
    return find_index(t, n);
  auto* const found =
      find_from(home(t, key), [&](const lua_TValue& other) { return luaO_rawequalObj(&other, &key) != 0; });
  return found ? &found->value : nullptr;
}

// ---- resizing

void set_array_size(lua_State* lua, Table& t, int size) {
  if (size > (1 << most_bits))
    luaM_toobig(lua);
  const auto bytes = [](int n) { return static_cast<std::size_t>(n) * sizeof(lua_TValue); };
  t.array = static_cast<lua_TValue*>(luaM_realloc_(lua, t.array, bytes(t.array_size), bytes(size)));
  for (int n = t.array_size; n < size; ++n)
    t.array[n].type = LUA_TNIL;
  t.array_size = size;
}

void make_nodes(lua_State* lua, Table& t, int at_least) {
  if (at_least == 0) {
    t.nodes = const_cast<Node*>(&no_nodes); // never written through
    t.node_bits = 0;
    t.last_free = t.nodes;
    return;
  }
  const auto bits = static_cast<int>(std::bit_width(static_cast<unsigned>(at_least) - 1));
  if (bits > most_bits)
    luaG_runerror(lua, "table overflow");
  const auto count = std::size_t{1} << bits;
  auto* const nodes = static_cast<Node*>(luaM_realloc_(lua, nullptr, 0, count * sizeof(Node)));
  std::fill(nodes, nodes + count, no_nodes);
  t.nodes = nodes;
  t.node_bits = static_cast<unsigned char>(bits);
  t.last_free = nodes + count;
}

lua_TValue& add(lua_State* lua, Table& t, const lua_TValue& key);

lua_TValue& find_or_add(lua_State* lua, Table& t, const lua_TValue& key) {
  auto* const found = find(t, key);
  return found ? *found : add(lua, t, key);
}

void resize(lua_State* lua, Table& t, int array_size, int nodes) {
  const int old_size = t.array_size;
  Node* const old_nodes = has_nodes(t) ? t.nodes : nullptr;
  const auto old_count = node_count(t);
  if (array_size > old_size)
    set_array_size(lua, t, array_size);
  make_nodes(lua, t, nodes);
  if (array_size < old_size) {
    t.array_size = array_size; // the rest goes into the nodes
    for (int n = array_size; n < old_size; ++n)
      if (!is_nil(t.array[n]))
        find_or_add(lua, t, number(n + 1)) = t.array[n];
    t.array_size = old_size;
    set_array_size(lua, t, array_size);
  }
  if (!old_nodes)
    return;
  for (auto* n = old_nodes + old_count; n-- > old_nodes;)
    if (!is_nil(n->value))
      find_or_add(lua, t, n->key) = n->value;
  luaM_realloc_(lua, old_nodes, old_count * sizeof(Node), 0);
}

/// A histogram of integer keys: element n counts those in (2^(n-1), 2^n].
using index_counts = std::array<int, most_bits + 1>;

bool count_index(index_counts& counts, const lua_TValue& key) {
  const int n = as_index(key);
  if (n == 0 || n > (1 << most_bits))
    return false;
  ++counts[static_cast<std::size_t>(std::bit_width(static_cast<unsigned>(n) - 1))];
  return true;
}

struct array_choice {
  int size = 0;    ///< the largest power of two that is more than half full
  int entries = 0; ///< the number of keys that go into the array part
};

array_choice choose_array(const index_counts& counts, int all) {
  array_choice best;
  int smaller = 0;
  for (std::size_t bits = 0; bits < counts.size() && (1 << bits) / 2 < all; ++bits) {
    smaller += counts[bits];
    if (counts[bits] > 0 && smaller > (1 << bits) / 2)
      best = {1 << bits, smaller};
    if (smaller == all)
      break;
  }
  return best;
}

/// Called when no node is free. Resizes both parts to fit the existing keys plus `key`.
void make_room(lua_State* lua, Table& t, const lua_TValue& key) {
  index_counts counts{};
  int all = 1;
  int indices = count_index(counts, key);
  for (int n = 0; n < t.array_size; ++n)
    if (!is_nil(t.array[n])) {
      ++counts[static_cast<std::size_t>(std::bit_width(static_cast<unsigned>(n)))];
      ++indices;
      ++all;
    }
  const auto count = node_count(t);
  for (const auto* n = t.nodes; n < t.nodes + count; ++n)
    if (!is_nil(n->value)) {
      indices += count_index(counts, n->key);
      ++all;
    }
  charge((static_cast<std::uint64_t>(t.array_size) + count) / 4);
  const auto choice = choose_array(counts, indices);
  resize(lua, t, choice.size, all - choice.entries);
}

Node* take_free(Table& t) {
  while (t.last_free > t.nodes)
    if (is_nil((--t.last_free)->key))
      return t.last_free;
  return nullptr;
}

/// Precondition: the key is absent, and is neither nil nor NaN.
lua_TValue& add(lua_State* lua, Table& t, const lua_TValue& key) {
  Node* place = home(t, key);
  if (!has_nodes(t) || !is_nil(place->value)) {
    Node* const free = has_nodes(t) ? take_free(t) : nullptr;
    if (!free) {
      make_room(lua, t, key);
      return find_or_add(lua, t, key);
    }
    Node* before = home(t, place->key);
    if (before == place) {
      free->next = place->next;
      place->next = free;
      place = free;
    } else {
      // The colliding node is not in its main position: move it to the free node.
      std::uint64_t steps = 0;
      for (; before->next != place; ++steps)
        before = before->next;
      charge(steps);
      before->next = free;
      *free = *place;
      place->next = nullptr;
      place->value.type = LUA_TNIL;
    }
  }
  place->key = key;
  if (is_white(key) && (t.marks & black))
    luaC_barrierback(lua, &t);
  return place->value;
}

void refuse_if_read_only(lua_State* lua, const Table& t) {
  if (t.marks & read_only)
    luaG_runerror(lua, "Attempt to modify a readonly table");
}

/// The 1-based position of a key in iteration order, array part first; 0 for nil.
std::size_t place_of(lua_State* lua, const Table& t, const lua_TValue& key) {
  if (is_nil(key))
    return 0;
  if (const int n = as_index(key); n >= 1 && n <= t.array_size)
    return static_cast<std::size_t>(n);
  // The garbage collector may have marked the key as dead, since its value is gone.
  const auto* const found = find_from(home(t, key), [&](const lua_TValue& other) {
    return luaO_rawequalObj(&other, &key) ||
           (other.type == type_of_dead_key && is_collectable(key) && other.value.object == key.value.object);
  });
  if (!found)
    luaG_runerror(lua, "invalid key to 'next'");
  return static_cast<std::size_t>(t.array_size) + static_cast<std::size_t>(found - t.nodes) + 1;
}

/// Binary search for an index that is present while its successor is absent. Precondition: `from` is present
/// or 0, and `to` is absent.
template <class IsThere>
int border(unsigned from, unsigned to, IsThere&& is_there) {
  while (to - from > 1) {
    const auto middle = (from + to) / 2;
    (is_there(static_cast<int>(middle)) ? from : to) = middle;
  }
  return static_cast<int>(from);
}

} // namespace

void make_read_only(lua_State* lua, int index) {
  // For a table, lua_topointer returns the address of the Table.
  auto* const t = static_cast<Table*>(const_cast<void*>(lua_topointer(lua, index)));
  t->marks |= read_only;
}

bool is_read_only(lua_State* lua, int index) {
  return lua_istable(lua, index) && (static_cast<const Table*>(lua_topointer(lua, index))->marks & read_only);
}

void make_writable(lua_State* lua, int index) {
  auto* const t = static_cast<Table*>(const_cast<void*>(lua_topointer(lua, index)));
  t->marks &= static_cast<unsigned char>(~read_only);
}

} // namespace troupe::kv::script

// ---- entry points called by Lua

using namespace troupe::kv::script;

Table* luaH_new(lua_State* lua, int array_size, int nodes) {
  auto* const t = static_cast<Table*>(luaM_realloc_(lua, nullptr, 0, sizeof(Table)));
  luaC_link(lua, reinterpret_cast<GCObject*>(t), LUA_TTABLE);
  t->absent_events = 0xff;
  t->metatable = nullptr;
  t->array = nullptr;
  t->array_size = 0;
  make_nodes(lua, *t, 0); // keeps the table valid if a later allocation fails
  set_array_size(lua, *t, array_size);
  make_nodes(lua, *t, nodes);
  return t;
}

void luaH_free(lua_State* lua, Table* t) {
  if (has_nodes(*t))
    luaM_realloc_(lua, t->nodes, node_count(*t) * sizeof(Node), 0);
  luaM_realloc_(lua, t->array, static_cast<std::size_t>(t->array_size) * sizeof(lua_TValue), 0);
  luaM_realloc_(lua, t, sizeof(Table), 0);
}

void luaH_resizearray(lua_State* lua, Table* t, int size) {
  resize(lua, *t, size, has_nodes(*t) ? static_cast<int>(node_count(*t)) : 0);
}

const lua_TValue* luaH_getnum(Table* t, int n) {
  const auto* const found = find_index(*t, n);
  return found ? found : &luaO_nilobject_;
}

const lua_TValue* luaH_getstr(Table* t, TString* key) {
  const auto* const found = find_string(*t, key);
  return found ? found : &luaO_nilobject_;
}

const lua_TValue* luaH_get(Table* t, const lua_TValue* key) {
  const auto* const found = find(*t, *key);
  return found ? found : &luaO_nilobject_;
}

lua_TValue* luaH_set(lua_State* lua, Table* t, const lua_TValue* key) {
  refuse_if_read_only(lua, *t);
  t->absent_events = 0;
  if (auto* const found = find(*t, *key))
    return found;
  if (is_nil(*key))
    luaG_runerror(lua, "table index is nil");
  if (key->type == LUA_TNUMBER && std::isnan(key->value.number))
    luaG_runerror(lua, "table index is NaN");
  return &add(lua, *t, *key);
}

lua_TValue* luaH_setnum(lua_State* lua, Table* t, int n) {
  refuse_if_read_only(lua, *t);
  auto* const found = find_index(*t, n);
  return found ? found : &add(lua, *t, number(n));
}

lua_TValue* luaH_setstr(lua_State* lua, Table* t, TString* key) {
  refuse_if_read_only(lua, *t);
  if (auto* const found = find_string(*t, key))
    return found;
  lua_TValue k{{}, LUA_TSTRING};
  k.value.object = reinterpret_cast<GCObject*>(key);
  return &add(lua, *t, k);
}

/// Stores the next key in key[0] and its value in key[1]. Returns 0 at the end.
int luaH_next(lua_State* lua, Table* t, lua_TValue* key) {
  const auto begin = place_of(lua, *t, *key);
  const auto array_size = static_cast<std::size_t>(t->array_size);
  const auto end = array_size + node_count(*t);
  auto at = begin;
  const auto value = [&]() -> const lua_TValue* {
    return at < array_size ? &t->array[at] : &t->nodes[at - array_size].value;
  };
  while (at < end && is_nil(*value()))
    ++at;
  charge((at - begin) / 4);
  if (at == end)
    return 0;
  key[1] = *value();
  key[0] = at < array_size ? number(static_cast<int>(at + 1)) : t->nodes[at - array_size].key;
  return 1;
}

/// The `#` operator: any index that is present while its successor is absent.
int luaH_getn(Table* t) {
  const auto size = static_cast<unsigned>(t->array_size);
  if (size > 0 && is_nil(t->array[size - 1]))
    return border(0, size, [t](int n) { return !is_nil(t->array[n - 1]); });
  if (!has_nodes(*t))
    return t->array_size;
  const auto is_there = [t](int n) { return !is_nil(*luaH_getnum(t, n)); };
  unsigned from = size;
  unsigned to = size + 1;
  while (is_there(static_cast<int>(to))) {
    from = to;
    to *= 2;
    if (to > INT_MAX) {
      // Adversarial keys: fall back to a linear search.
      int n = 1;
      while (is_there(n))
        ++n;
      charge(4 * static_cast<std::uint64_t>(n));
      return n - 1;
    }
  }
  return border(from, to, is_there);
}
