// The `table` library: Lua's functions, wrapped for metering.

#include "store/lua/lua_table.hpp"
#include "store/lua/script_context.hpp"

#include <bit>
#include <climits>

namespace troupe::store::lua {

namespace tables {

std::uint64_t size_of(lua_State* lua) { return lua_istable(lua, 1) ? lua_objlen(lua, 1) : 0; }

/// Wraps functions that traverse the whole table.
int call_metered_by_size(lua_State* lua) {
  charge_or_abort(lua, 4 * size_of(lua));
  return call_wrapped(lua);
}

/// Charges for shifting the elements after the position in argument 2. Lua narrows the position to `int`.
void charge_shift(lua_State* lua, int min_position) {
  const auto size = static_cast<std::int64_t>(size_of(lua));
  const auto position = static_cast<int>(lua_tointeger(lua, 2));
  if (position >= min_position && position < size)
    charge_or_abort(lua, 2 * static_cast<std::uint64_t>(size - position));
}

int insert(lua_State* lua) {
  if (lua_gettop(lua) == 3)
    charge_shift(lua, INT_MIN); // Lua 5.1 also shifts negative indexes
  return call_wrapped(lua);
}

int remove(lua_State* lua) {
  charge_shift(lua, 1);
  return call_wrapped(lua);
}

/// An explicit range can lie outside 1 to `#table`.
int concat(lua_State* lua) {
  const std::int64_t last = luaL_optint(lua, 4, static_cast<int>(size_of(lua)));
  bool is_present = lua_istable(lua, 1);
  for (std::int64_t n = luaL_optint(lua, 3, 1); n <= last && is_present; ++n) {
    charge_or_abort(lua, 4);
    lua_rawgeti(lua, 1, static_cast<int>(n));
    is_present = !lua_isnil(lua, -1);
    lua_pop(lua, 1);
  }
  return call_wrapped(lua);
}

int compare(lua_State* lua) {
  constexpr std::uint64_t steps = 4;
  charge_or_abort(lua, steps);
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

/// Calls the comparator in its upvalue.
int compare_by(lua_State* lua) {
  constexpr std::uint64_t steps = 4;
  charge_or_abort(lua, steps);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  return 1;
}

/// Lua's quicksort is quadratic in the worst case. The count hook meters comparators written in Lua; the
/// default comparator and C functions need a wrapper.
int sort(lua_State* lua) {
  constexpr std::uint64_t max_unmetered_size = 100;
  const auto size = size_of(lua);
  charge_or_abort(lua, size * static_cast<std::uint64_t>(std::bit_width(size)));
  if (size > max_unmetered_size && lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    lua_pushcfunction(lua, compare);
  } else if (size > max_unmetered_size && lua_iscfunction(lua, 2)) {
    lua_settop(lua, 2);
    lua_pushcclosure(lua, compare_by, 1);
  }
  return call_wrapped(lua);
}

} // namespace tables

void open_tables(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_table);
  lua_pushliteral(lua, LUA_TABLIBNAME);
  lua_call(lua, 1, 0);
  lua_getfield(lua, LUA_GLOBALSINDEX, LUA_TABLIBNAME);
  for (const auto* name : {"foreach", "foreachi", "maxn"})
    wrap(lua, name, tables::call_metered_by_size);
  wrap(lua, "concat", tables::concat);
  wrap(lua, "insert", tables::insert);
  wrap(lua, "remove", tables::remove);
  wrap(lua, "sort", tables::sort);
  make_read_only(lua, -1);
  lua_pop(lua, 1);
}

} // namespace troupe::store::lua
