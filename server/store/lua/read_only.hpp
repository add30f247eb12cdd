#pragma once
// Read-only tables. Scripts see an empty proxy, whose metatable forwards reads to a backing table and rejects
// writes. Library functions that bypass metatables must use `check_writable` or `resolve_proxy`.

#include "server/store/lua/lua.hpp"

namespace troupe::store::lua {

/// Replaces the table on top of the stack with its proxy, which lives as long as the state.
void make_read_only(lua_State* lua);

/// Makes `getmetatable` return a read-only table instead of the metatable below the top of the stack. Pops a
/// value, which becomes the `__index` of that table.
void hide_metatable(lua_State* lua);

/// Raises an error if the value at `index` is a proxy.
void check_writable(lua_State* lua, int index);

/// If the value at the positive `index` is a proxy, replaces it with its backing table. That table must not
/// reach the script.
void resolve_proxy(lua_State* lua, int index);

/// Makes reading a missing field of the table on top of the stack an error.
void reject_missing_fields(lua_State* lua);

} // namespace troupe::store::lua
