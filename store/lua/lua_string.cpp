// Replaces Lua's lstring.c with string interning that charges for lookups.

#include "store/lua/lua_internals.hpp"
#include "store/lua/meter.hpp"

#include <algorithm>
#include <climits>
#include <cstdint>
#include <cstring>

using troupe::kv::script::charge;
using troupe::kv::script::either_white;
using troupe::kv::script::globals_of;
using troupe::kv::script::meter;

namespace {

/// Must match Lua's hash, which determines table iteration order. Long strings are only sampled.
unsigned hash_of(const char* bytes, std::size_t size) {
  auto hash = static_cast<unsigned>(size);
  const auto step = (size >> 5) + 1;
  for (auto left = size; left >= step; left -= step)
    hash ^= (hash << 5) + (hash >> 2) + static_cast<unsigned char>(bytes[left - 1]);
  return hash;
}

GCObject*& chain_of(lua_globals& all, unsigned hash) {
  return all.strings.chains[hash & static_cast<unsigned>(all.strings.size - 1)];
}

TString* as_string(GCObject* o) { return reinterpret_cast<TString*>(o); }

void add_to_chain(lua_globals& all, TString* s) {
  auto& chain = chain_of(all, s->string.hash);
  s->string.next = chain;
  chain = reinterpret_cast<GCObject*>(s);
}

} // namespace

void luaS_resize(lua_State* lua, int size) {
  auto& all = globals_of(lua);
  constexpr unsigned char sweeping_strings = 2;
  if (all.collecting == sweeping_strings)
    return; // the collector is traversing the chains
  const auto bytes = static_cast<std::size_t>(size) * sizeof(GCObject*);
  auto* const chains = static_cast<GCObject**>(luaM_realloc_(lua, nullptr, 0, bytes));
  std::fill(chains, chains + size, nullptr);
  const auto old = all.strings;
  all.strings.chains = chains;
  all.strings.size = size;
  for (int n = 0; n < old.size; ++n)
    for (auto* s = as_string(old.chains[n]); s;) {
      auto* const next = as_string(s->string.next);
      add_to_chain(all, s);
      s = next;
    }
  luaM_realloc_(lua, old.chains, static_cast<std::size_t>(old.size) * sizeof(GCObject*), 0);
}

TString* luaS_newlstr(lua_State* lua, const char* bytes, std::size_t size) {
  auto& all = globals_of(lua);
  const auto hash = hash_of(bytes, size);
  std::uint64_t steps = meter::for_bytes(size);
  for (auto* s = as_string(chain_of(all, hash)); s; s = as_string(s->string.next)) {
    if (s->string.size != size || s->string.hash != hash) {
      ++steps;
      continue;
    }
    steps += 1 + meter::for_bytes(size);
    if (std::memcmp(s->bytes(), bytes, size) != 0)
      continue;
    charge(steps);
    auto& marks = s->string.marks;
    if ((marks & (all.current_white ^ either_white) & either_white) != 0)
      marks ^= either_white; // resurrect a dead string
    return s;
  }
  charge(steps);
  if (size > INT_MAX)
    luaM_toobig(lua);
  auto* const s = static_cast<TString*>(luaM_realloc_(lua, nullptr, 0, sizeof(TString) + size + 1));
  const auto white = static_cast<unsigned char>(all.current_white & either_white);
  s->string = {nullptr, LUA_TSTRING, white, 0, hash, size};
  std::memcpy(s->bytes(), bytes, size);
  s->bytes()[size] = 0;
  add_to_chain(all, s);
  if (++all.strings.used > static_cast<unsigned>(all.strings.size) && all.strings.size <= INT_MAX / 2)
    luaS_resize(lua, all.strings.size * 2);
  return s;
}

/// Scripts cannot create userdata.
union Udata;
Udata* luaS_newudata(lua_State* lua, std::size_t, Table*) {
  luaG_runerror(lua, "userdata is not supported");
  return nullptr;
}
