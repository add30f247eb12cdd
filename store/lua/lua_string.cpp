// Replaces Lua's lstring.c with string interning that charges for lookups.

#include "store/lua/lua_internals.hpp"
#include "store/lua/step_budget.hpp"

#include <algorithm>
#include <climits>
#include <cstdint>
#include <cstring>

using troupe::store::lua::charge;
using troupe::store::lua::globals_of;
using troupe::store::lua::step_budget;
using troupe::store::lua::white_bits;

namespace {

/// Must match Lua's hash, which determines table iteration order. Long strings are only sampled.
unsigned hash_of(const char* bytes, std::size_t size) {
  auto hash = static_cast<unsigned>(size);
  const auto step = (size >> 5) + 1;
  for (auto left = size; left >= step; left -= step)
    hash ^= (hash << 5) + (hash >> 2) + static_cast<unsigned char>(bytes[left - 1]);
  return hash;
}

GCObject*& chain_of(lua_globals& globals, unsigned hash) {
  return globals.strings.chains[hash & static_cast<unsigned>(globals.strings.size - 1)];
}

TString* as_string(GCObject* object) { return reinterpret_cast<TString*>(object); }

void add_to_chain(lua_globals& globals, TString* interned) {
  auto& chain = chain_of(globals, interned->string.hash);
  interned->string.next = chain;
  chain = reinterpret_cast<GCObject*>(interned);
}

} // namespace

void luaS_resize(lua_State* lua, int size) {
  auto& globals = globals_of(lua);
  constexpr unsigned char sweeping_strings = 2;
  if (globals.gc_state == sweeping_strings)
    return; // the collector is traversing the chains
  const auto bytes = static_cast<std::size_t>(size) * sizeof(GCObject*);
  auto* const chains = static_cast<GCObject**>(luaM_realloc_(lua, nullptr, 0, bytes));
  std::fill(chains, chains + size, nullptr);
  const auto old = globals.strings;
  globals.strings.chains = chains;
  globals.strings.size = size;
  for (int n = 0; n < old.size; ++n)
    for (auto* interned = as_string(old.chains[n]); interned;) {
      auto* const next = as_string(interned->string.next);
      add_to_chain(globals, interned);
      interned = next;
    }
  luaM_realloc_(lua, old.chains, static_cast<std::size_t>(old.size) * sizeof(GCObject*), 0);
}

TString* luaS_newlstr(lua_State* lua, const char* bytes, std::size_t size) {
  auto& globals = globals_of(lua);
  const auto hash = hash_of(bytes, size);
  std::uint64_t steps = step_budget::byte_cost(size);
  for (auto* interned = as_string(chain_of(globals, hash)); interned;
       interned = as_string(interned->string.next)) {
    if (interned->string.size != size || interned->string.hash != hash) {
      ++steps;
      continue;
    }
    steps += 1 + step_budget::byte_cost(size);
    if (std::memcmp(interned->bytes(), bytes, size) != 0)
      continue;
    charge(steps);
    auto& marks = interned->string.marks;
    if ((marks & (globals.current_white ^ white_bits) & white_bits) != 0)
      marks ^= white_bits; // resurrect a dead string
    return interned;
  }
  charge(steps);
  if (size > INT_MAX)
    luaM_toobig(lua);
  auto* const interned = static_cast<TString*>(luaM_realloc_(lua, nullptr, 0, sizeof(TString) + size + 1));
  const auto white = static_cast<unsigned char>(globals.current_white & white_bits);
  interned->string = {nullptr, LUA_TSTRING, white, 0, hash, size};
  std::memcpy(interned->bytes(), bytes, size);
  interned->bytes()[size] = 0;
  add_to_chain(globals, interned);
  if (++globals.strings.used > static_cast<unsigned>(globals.strings.size) &&
      globals.strings.size <= INT_MAX / 2)
    luaS_resize(lua, globals.strings.size * 2);
  return interned;
}

/// Scripts cannot create userdata.
union Udata;
Udata* luaS_newudata(lua_State* lua, std::size_t, Table*) {
  luaG_runerror(lua, "userdata is not supported");
  return nullptr;
}
