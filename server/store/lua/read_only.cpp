#include "server/store/lua/read_only.hpp"

#include "server/store/lua/values.hpp"
#include "server/store/lua/vm.hpp"

#include <algorithm>

namespace troupe::store::lua {

namespace {

int reject_write(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

int reject_missing_field(lua_State* lua) {
  const auto name = to_display_string(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name.c_str());
}

bool is_proxy(lua_State* lua, int index) {
  if (!lua_getmetatable(lua, index))
    return false;
  lua_pop(lua, 1);
  const auto& proxies = vm::of(lua).read_only_tables();
  return std::find(proxies.begin(), proxies.end(), lua_topointer(lua, index)) != proxies.end();
}

} // namespace

void make_read_only(lua_State* lua) {
  lua_newtable(lua);
  lua_createtable(lua, 0, 3);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, reject_write);
  lua_setfield(lua, -2, "__newindex");
  lua_pushboolean(lua, 0);
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, -2);
  lua_replace(lua, -2);
  vm::of(lua).read_only_tables().push_back(lua_topointer(lua, -1));
  lua_pushvalue(lua, -1);
  luaL_ref(lua, LUA_REGISTRYINDEX);
}

void hide_metatable(lua_State* lua) {
  lua_createtable(lua, 0, 1);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "__index");
  make_read_only(lua);
  lua_setfield(lua, -2, "__metatable");
}

void check_writable(lua_State* lua, int index) {
  if (is_proxy(lua, index))
    reject_write(lua);
}

void resolve_proxy(lua_State* lua, int index) {
  if (is_proxy(lua, index) && luaL_getmetafield(lua, index, "__index"))
    lua_replace(lua, index);
}

void reject_missing_fields(lua_State* lua) {
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, reject_missing_field);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
}

} // namespace troupe::store::lua
