#pragma once
// Read-only Lua tables.

#include "store/lua/lua.hpp"

namespace troupe::store::lua {

/// Precondition for both: the value at `index` is a table.
void make_read_only(lua_State* lua, int index);
void make_writable(lua_State* lua, int index);

/// False if the value is not a table.
bool is_read_only(lua_State* lua, int index);

} // namespace troupe::store::lua
