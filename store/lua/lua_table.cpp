// Replaces Lua's ltable.c with tables that are metered and can be made read-only.
//
// Entries occupy the same slots as in stock Lua, so that `pairs` iterates in the same order as in Redis. A
// table used as a key is hashed by its address, which the arena makes deterministic.

#include "store/lua/lua_table.hpp"
#include "store/lua/lua_internals.hpp"
#include "store/lua/step_budget.hpp"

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
  unsigned char absent_metamethods; ///< Lua's `flags`: a cache of the metamethods known to be absent
  unsigned char node_bits;          ///< there are 2^node_bits nodes
  Table* metatable;
  lua_TValue* array;
  Node* nodes;
  Node* last_free; ///< all free nodes precede this one
  GCObject* next_gray;
  int array_size;
};
static_assert(sizeof(Node) == 40 && sizeof(Table) == 64 && offsetof(Table, absent_metamethods) == 10);

extern const lua_TValue luaO_nilobject_;
int luaO_rawequalObj(const lua_TValue* a, const lua_TValue* b);

namespace troupe::store::lua {

namespace {

constexpr int max_size_bits = 26;

/// Shared by all tables without a hash part, so that lookups need no special case.
const Node dummy_node{{{}, LUA_TNIL}, {{}, LUA_TNIL}, nullptr};

bool is_nil(const lua_TValue& value) { return value.type == LUA_TNIL; }
lua_TValue number(int index) {
  lua_TValue value{{}, LUA_TNUMBER};
  value.value.number = index;
  return value;
}

/// The key as an array index, or 0 if it is not a positive int.
int as_index(const lua_TValue& key) {
  if (key.type != LUA_TNUMBER || !(key.value.number >= 1 && key.value.number <= INT_MAX))
    return 0;
  const int index = static_cast<int>(key.value.number);
  return index == key.value.number ? index : 0;
}

std::size_t node_count(const Table& table) { return std::size_t{1} << table.node_bits; }
bool has_nodes(const Table& table) { return table.nodes != &dummy_node; }

// ---- hashing and lookup

Node* hash_pow2(const Table& table, unsigned hash) { return &table.nodes[hash & (node_count(table) - 1)]; }
/// For hashes that tend to be multiples of a power of two, such as addresses.
Node* hash_mod(const Table& table, unsigned hash) {
  return &table.nodes[hash % ((node_count(table) - 1) | 1)];
}

Node* hash_number(const Table& table, double key) {
  if (key == 0) // -0 is the same key
    return table.nodes;
  const auto halves = std::bit_cast<std::array<unsigned, 2>>(key);
  return hash_mod(table, halves[0] + halves[1]);
}

Node* main_position(const Table& table, const lua_TValue& key) {
  switch (key.type) {
  case LUA_TNUMBER:
    return hash_number(table, key.value.number);
  case LUA_TSTRING:
    return hash_pow2(table, reinterpret_cast<TString*>(key.value.object)->string.hash);
  case LUA_TBOOLEAN:
    return hash_pow2(table, static_cast<unsigned>(key.value.boolean));
  default:
    return hash_mod(table, static_cast<unsigned>(reinterpret_cast<std::uintptr_t>(key.value.pointer)));
  }
}

template <class Predicate>
Node* find_in_chain(Node* node, Predicate&& matches) {
  std::uint64_t steps = 0;
  while (node && !matches(node->key)) {
    node = node->next;
    ++steps;
  }
  if (steps > 2) // short chains are included in the cost of the instruction
    charge(steps);
  return node;
}

/// Returns null if the key is absent.
lua_TValue* find_index(const Table& table, int index) {
  if (index >= 1 && index <= table.array_size)
    return &table.array[index - 1];
  auto* const found = find_in_chain(hash_number(table, index), [index](const lua_TValue& key) {
    return key.type == LUA_TNUMBER && key.value.number == index;
  });
  return found ? &found->value : nullptr;
}

lua_TValue* find_string(const Table& table, const TString* string) {
  auto* const found = find_in_chain(hash_pow2(table, string->string.hash), [string](const lua_TValue& key) {
    return key.value.object == reinterpret_cast<const GCObject*>(string) && key.type == LUA_TSTRING;
  });
  return found ? &found->value : nullptr;
}

lua_TValue* find(const Table& table, const lua_TValue& key) {
  if (key.type == LUA_TSTRING)
    return find_string(table, reinterpret_cast<TString*>(key.value.object));
  if (is_nil(key))
    return nullptr;
  if (const int index = as_index(key))
    return find_index(table, index);
  auto* const found = find_in_chain(main_position(table, key), [&](const lua_TValue& other) {
    return luaO_rawequalObj(&other, &key) != 0;
  });
  return found ? &found->value : nullptr;
}

// ---- resizing

void set_array_size(lua_State* lua, Table& table, int size) {
  if (size > (1 << max_size_bits))
    luaM_toobig(lua);
  const auto bytes = [](int count) { return static_cast<std::size_t>(count) * sizeof(lua_TValue); };
  table.array =
      static_cast<lua_TValue*>(luaM_realloc_(lua, table.array, bytes(table.array_size), bytes(size)));
  for (int n = table.array_size; n < size; ++n)
    table.array[n].type = LUA_TNIL;
  table.array_size = size;
}

void make_nodes(lua_State* lua, Table& table, int min_count) {
  if (min_count == 0) {
    table.nodes = const_cast<Node*>(&dummy_node); // never written through
    table.node_bits = 0;
    table.last_free = table.nodes;
    return;
  }
  const auto bits = static_cast<int>(std::bit_width(static_cast<unsigned>(min_count) - 1));
  if (bits > max_size_bits)
    luaG_runerror(lua, "table overflow");
  const auto count = std::size_t{1} << bits;
  auto* const nodes = static_cast<Node*>(luaM_realloc_(lua, nullptr, 0, count * sizeof(Node)));
  std::fill(nodes, nodes + count, dummy_node);
  table.nodes = nodes;
  table.node_bits = static_cast<unsigned char>(bits);
  table.last_free = nodes + count;
}

lua_TValue& add(lua_State* lua, Table& table, const lua_TValue& key);

lua_TValue& find_or_add(lua_State* lua, Table& table, const lua_TValue& key) {
  auto* const found = find(table, key);
  return found ? *found : add(lua, table, key);
}

void resize(lua_State* lua, Table& table, int array_size, int nodes) {
  const int old_size = table.array_size;
  Node* const old_nodes = has_nodes(table) ? table.nodes : nullptr;
  const auto old_count = node_count(table);
  if (array_size > old_size)
    set_array_size(lua, table, array_size);
  make_nodes(lua, table, nodes);
  if (array_size < old_size) {
    table.array_size = array_size; // the rest goes into the nodes
    for (int n = array_size; n < old_size; ++n)
      if (!is_nil(table.array[n]))
        find_or_add(lua, table, number(n + 1)) = table.array[n];
    table.array_size = old_size;
    set_array_size(lua, table, array_size);
  }
  if (!old_nodes)
    return;
  for (auto* node = old_nodes + old_count; node-- > old_nodes;)
    if (!is_nil(node->value))
      find_or_add(lua, table, node->key) = node->value;
  luaM_realloc_(lua, old_nodes, old_count * sizeof(Node), 0);
}

/// A histogram of integer keys: element n counts those in (2^(n-1), 2^n].
using index_counts = std::array<int, max_size_bits + 1>;

bool count_index(index_counts& counts, const lua_TValue& key) {
  const int index = as_index(key);
  if (index == 0 || index > (1 << max_size_bits))
    return false;
  ++counts[static_cast<std::size_t>(std::bit_width(static_cast<unsigned>(index) - 1))];
  return true;
}

struct array_layout {
  int size = 0;    ///< the largest power of two that is more than half full
  int entries = 0; ///< the number of keys that go into the array part
};

array_layout compute_array_layout(const index_counts& counts, int total) {
  array_layout best;
  int cumulative = 0;
  for (std::size_t bits = 0; bits < counts.size() && (1 << bits) / 2 < total; ++bits) {
    cumulative += counts[bits];
    if (counts[bits] > 0 && cumulative > (1 << bits) / 2)
      best = {1 << bits, cumulative};
    if (cumulative == total)
      break;
  }
  return best;
}

/// Called when no node is free. Resizes both parts to fit the existing keys plus `key`.
void rehash(lua_State* lua, Table& table, const lua_TValue& key) {
  index_counts counts{};
  int total = 1;
  int indices = count_index(counts, key);
  for (int n = 0; n < table.array_size; ++n)
    if (!is_nil(table.array[n])) {
      ++counts[static_cast<std::size_t>(std::bit_width(static_cast<unsigned>(n)))];
      ++indices;
      ++total;
    }
  const auto count = node_count(table);
  for (const auto* node = table.nodes; node < table.nodes + count; ++node)
    if (!is_nil(node->value)) {
      indices += count_index(counts, node->key);
      ++total;
    }
  charge((static_cast<std::uint64_t>(table.array_size) + count) / 4);
  const auto layout = compute_array_layout(counts, indices);
  resize(lua, table, layout.size, total - layout.entries);
}

Node* take_free_node(Table& table) {
  while (table.last_free > table.nodes)
    if (is_nil((--table.last_free)->key))
      return table.last_free;
  return nullptr;
}

/// Precondition: the key is absent, and is neither nil nor NaN.
lua_TValue& add(lua_State* lua, Table& table, const lua_TValue& key) {
  Node* slot = main_position(table, key);
  if (!has_nodes(table) || !is_nil(slot->value)) {
    Node* const free = has_nodes(table) ? take_free_node(table) : nullptr;
    if (!free) {
      rehash(lua, table, key);
      return find_or_add(lua, table, key);
    }
    Node* previous = main_position(table, slot->key);
    if (previous == slot) {
      free->next = slot->next;
      slot->next = free;
      slot = free;
    } else {
      // The colliding node is not in its main position: move it to the free node.
      std::uint64_t steps = 0;
      for (; previous->next != slot; ++steps)
        previous = previous->next;
      charge(steps);
      previous->next = free;
      *free = *slot;
      slot->next = nullptr;
      slot->value.type = LUA_TNIL;
    }
  }
  slot->key = key;
  if (is_white(key) && (table.marks & black))
    luaC_barrierback(lua, &table);
  return slot->value;
}

void check_writable(lua_State* lua, const Table& table) {
  if (table.marks & read_only)
    luaG_runerror(lua, "Attempt to modify a readonly table");
}

/// The 1-based position of a key in iteration order, array part first; 0 for nil.
std::size_t iteration_index(lua_State* lua, const Table& table, const lua_TValue& key) {
  if (is_nil(key))
    return 0;
  if (const int index = as_index(key); index >= 1 && index <= table.array_size)
    return static_cast<std::size_t>(index);
  // The garbage collector may have marked the key as dead, since its value is gone.
  const auto* const found = find_in_chain(main_position(table, key), [&](const lua_TValue& other) {
    return luaO_rawequalObj(&other, &key) ||
           (other.type == dead_key_type && is_collectable(key) && other.value.object == key.value.object);
  });
  if (!found)
    luaG_runerror(lua, "invalid key to 'next'");
  return static_cast<std::size_t>(table.array_size) + static_cast<std::size_t>(found - table.nodes) + 1;
}

/// Binary search for an index that is present while its successor is absent. Precondition: `from` is present
/// or 0, and `to` is absent.
template <class Predicate>
int find_border(unsigned from, unsigned to, Predicate&& is_present) {
  while (to - from > 1) {
    const auto middle = (from + to) / 2;
    (is_present(static_cast<int>(middle)) ? from : to) = middle;
  }
  return static_cast<int>(from);
}

} // namespace

void make_read_only(lua_State* lua, int index) {
  // For a table, lua_topointer returns the address of the Table.
  auto* const table = static_cast<Table*>(const_cast<void*>(lua_topointer(lua, index)));
  table->marks |= read_only;
}

bool is_read_only(lua_State* lua, int index) {
  return lua_istable(lua, index) && (static_cast<const Table*>(lua_topointer(lua, index))->marks & read_only);
}

void make_writable(lua_State* lua, int index) {
  auto* const table = static_cast<Table*>(const_cast<void*>(lua_topointer(lua, index)));
  table->marks &= static_cast<unsigned char>(~read_only);
}

} // namespace troupe::store::lua

// ---- entry points called by Lua

using namespace troupe::store::lua;

Table* luaH_new(lua_State* lua, int array_size, int nodes) {
  auto* const table = static_cast<Table*>(luaM_realloc_(lua, nullptr, 0, sizeof(Table)));
  luaC_link(lua, reinterpret_cast<GCObject*>(table), LUA_TTABLE);
  table->absent_metamethods = 0xff;
  table->metatable = nullptr;
  table->array = nullptr;
  table->array_size = 0;
  make_nodes(lua, *table, 0); // keeps the table valid if a later allocation fails
  set_array_size(lua, *table, array_size);
  make_nodes(lua, *table, nodes);
  return table;
}

void luaH_free(lua_State* lua, Table* table) {
  if (has_nodes(*table))
    luaM_realloc_(lua, table->nodes, node_count(*table) * sizeof(Node), 0);
  luaM_realloc_(lua, table->array, static_cast<std::size_t>(table->array_size) * sizeof(lua_TValue), 0);
  luaM_realloc_(lua, table, sizeof(Table), 0);
}

void luaH_resizearray(lua_State* lua, Table* table, int size) {
  resize(lua, *table, size, has_nodes(*table) ? static_cast<int>(node_count(*table)) : 0);
}

const lua_TValue* luaH_getnum(Table* table, int index) {
  const auto* const found = find_index(*table, index);
  return found ? found : &luaO_nilobject_;
}

const lua_TValue* luaH_getstr(Table* table, TString* key) {
  const auto* const found = find_string(*table, key);
  return found ? found : &luaO_nilobject_;
}

const lua_TValue* luaH_get(Table* table, const lua_TValue* key) {
  const auto* const found = find(*table, *key);
  return found ? found : &luaO_nilobject_;
}

lua_TValue* luaH_set(lua_State* lua, Table* table, const lua_TValue* key) {
  check_writable(lua, *table);
  table->absent_metamethods = 0;
  if (auto* const found = find(*table, *key))
    return found;
  if (is_nil(*key))
    luaG_runerror(lua, "table index is nil");
  if (key->type == LUA_TNUMBER && std::isnan(key->value.number))
    luaG_runerror(lua, "table index is NaN");
  return &add(lua, *table, *key);
}

lua_TValue* luaH_setnum(lua_State* lua, Table* table, int index) {
  check_writable(lua, *table);
  auto* const found = find_index(*table, index);
  return found ? found : &add(lua, *table, number(index));
}

lua_TValue* luaH_setstr(lua_State* lua, Table* table, TString* key) {
  check_writable(lua, *table);
  if (auto* const found = find_string(*table, key))
    return found;
  lua_TValue string_key{{}, LUA_TSTRING};
  string_key.value.object = reinterpret_cast<GCObject*>(key);
  return &add(lua, *table, string_key);
}

/// Stores the next key in key[0] and its value in key[1]. Returns 0 at the end.
int luaH_next(lua_State* lua, Table* table, lua_TValue* key) {
  const auto begin = iteration_index(lua, *table, *key);
  const auto array_size = static_cast<std::size_t>(table->array_size);
  const auto end = array_size + node_count(*table);
  auto pos = begin;
  const auto value = [&]() -> const lua_TValue* {
    return pos < array_size ? &table->array[pos] : &table->nodes[pos - array_size].value;
  };
  while (pos < end && is_nil(*value()))
    ++pos;
  charge(1 + (pos - begin) / 4);
  if (pos == end)
    return 0;
  key[1] = *value();
  key[0] = pos < array_size ? number(static_cast<int>(pos + 1)) : table->nodes[pos - array_size].key;
  return 1;
}

/// The `#` operator: any index that is present while its successor is absent.
int luaH_getn(Table* table) {
  const auto size = static_cast<unsigned>(table->array_size);
  if (size > 0 && is_nil(table->array[size - 1]))
    return find_border(0, size, [table](int index) { return !is_nil(table->array[index - 1]); });
  if (!has_nodes(*table))
    return table->array_size;
  const auto is_present = [table](int index) { return !is_nil(*luaH_getnum(table, index)); };
  unsigned from = size;
  unsigned to = size + 1;
  while (is_present(static_cast<int>(to))) {
    from = to;
    to *= 2;
    if (to > INT_MAX) {
      // Adversarial keys: fall back to a linear search.
      int n = 1;
      while (is_present(n))
        ++n;
      charge(4 * static_cast<std::uint64_t>(n));
      return n - 1;
    }
  }
  return find_border(from, to, is_present);
}
