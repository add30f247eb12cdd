// The `table` library: Lua's functions, wrapped for metering.

#include "store/lua/lua_table.hpp"
#include "store/lua/script_context.hpp"

#include <bit>

namespace troupe::store::lua {

namespace tables {

std::uint64_t size_of(lua_State* lua) { return lua_istable(lua, 1) ? lua_objlen(lua, 1) : 0; }

/// Wraps functions that traverse the whole table.
int call_metered_by_size(lua_State* lua) {
  charge_or_abort(lua, 4 * size_of(lua));
  return call_wrapped(lua);
}

/// Charges for the elements that are shifted.
int insert_or_remove(lua_State* lua) {
  const auto size = size_of(lua);
  const auto position =
      lua_isnumber(lua, 2) && lua_gettop(lua) >= 2 ? lua_tonumber(lua, 2) : static_cast<double>(size);
  if (position < static_cast<double>(size))
    charge_or_abort(lua, 2 * (size - static_cast<std::uint64_t>(std::max(position, 0.0))));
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
  for (const auto* name : {"concat", "foreach", "foreachi", "maxn"})
    wrap(lua, name, tables::call_metered_by_size);
  for (const auto* name : {"insert", "remove"})
    wrap(lua, name, tables::insert_or_remove);
  wrap(lua, "sort", tables::sort);
  make_read_only(lua, -1);
  lua_pop(lua, 1);
}

} // namespace troupe::store::lua
