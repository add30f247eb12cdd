// The `table` library. Lua's own loops cannot be interrupted, and the length of a sparse table can be 2^31.

#include "server/store/lua/read_only.hpp"
#include "server/store/lua/script_context.hpp"

#include <algorithm>

namespace troupe::store::lua {

namespace tables {

/// The length of the table in argument 1. Like all indexes here, it is narrowed to `int`, as in Lua.
std::int64_t checked_length(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  return static_cast<int>(lua_objlen(lua, 1));
}

void push_element(lua_State* lua, std::int64_t index) {
  charge_or_abort(lua, 2);
  lua_rawgeti(lua, 1, static_cast<int>(index));
}
void pop_into_element(lua_State* lua, std::int64_t index) { lua_rawseti(lua, 1, static_cast<int>(index)); }

int insert(lua_State* lua) {
  const auto end = checked_length(lua) + 1;
  check_writable(lua, 1);
  const int arguments = lua_gettop(lua);
  if (arguments != 2 && arguments != 3)
    return luaL_error(lua, "wrong number of arguments to 'insert'");
  const std::int64_t position = arguments == 3 ? luaL_checkint(lua, 2) : end;
  for (auto n = end; n > position; --n) {
    push_element(lua, n - 1);
    pop_into_element(lua, n);
  }
  pop_into_element(lua, position);
  return 0;
}

int remove(lua_State* lua) {
  const auto last = checked_length(lua);
  const std::int64_t position = luaL_optint(lua, 2, static_cast<int>(last));
  if (position < 1 || position > last)
    return 0;
  push_element(lua, position);
  for (auto n = position; n < last; ++n) {
    push_element(lua, n + 1);
    pop_into_element(lua, n);
  }
  lua_pushnil(lua);
  pop_into_element(lua, last);
  return 1;
}

int concat(lua_State* lua) {
  const auto separator = lua_isnoneornil(lua, 2) ? std::string_view() : to_view(lua, 2);
  const auto length = checked_length(lua);
  const std::int64_t last = luaL_optint(lua, 4, static_cast<int>(length));
  metered_buffer result(lua);
  for (std::int64_t n = luaL_optint(lua, 3, 1); n <= last; ++n) {
    push_element(lua, n);
    if (!lua_isstring(lua, -1))
      return luaL_error(lua, "invalid value (%s) at index %d in table for 'concat'", luaL_typename(lua, -1),
                        static_cast<int>(n));
    result.add(to_view(lua, -1));
    lua_pop(lua, 1);
    if (n < last)
      result.add(separator);
  }
  result.push();
  return 1;
}

int maxn(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  double max_index = 0;
  for (lua_pushnil(lua); next_entry(lua, 1); lua_pop(lua, 1))
    if (lua_type(lua, -2) == LUA_TNUMBER)
      max_index = std::max(max_index, lua_tonumber(lua, -2));
  lua_pushnumber(lua, max_index);
  return 1;
}

/// Calls the function in its upvalue.
int call_metered(lua_State* lua) {
  charge_or_abort(lua, 4);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  return 1;
}

/// The hook interrupts a callback in argument 2 only if it is written in Lua.
void meter_callback(lua_State* lua) {
  if (!lua_iscfunction(lua, 2))
    return;
  lua_settop(lua, 2);
  lua_pushcclosure(lua, call_metered, 1);
}

/// Wraps foreach and foreachi.
int for_each(lua_State* lua) {
  resolve_proxy(lua, 1);
  meter_callback(lua);
  return call_wrapped(lua);
}

int less_than(lua_State* lua) {
  charge_or_abort(lua, 4);
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

int sort(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  if (lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    lua_pushcfunction(lua, less_than);
  } else {
    meter_callback(lua);
  }
  return call_wrapped(lua);
}

constexpr luaL_Reg functions[] = {
    {"concat", concat}, {"insert", insert}, {"maxn", maxn}, {"remove", remove}, {nullptr, nullptr}};

} // namespace tables

void open_tables(lua_State* lua) {
  open_standard_library(lua, luaopen_table);
  luaL_register(lua, nullptr, tables::functions);
  wrap(lua, "foreach", tables::for_each);
  wrap(lua, "foreachi", tables::for_each);
  wrap(lua, "sort", tables::sort);
  publish_library(lua, LUA_TABLIBNAME);
}

} // namespace troupe::store::lua
