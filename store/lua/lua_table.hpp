#pragma once
// Tables that a script can read but not change.

#include "store/lua/lua.hpp"

namespace troupe::kv::script {

/// Precondition for these: there is a table at the index.
void make_read_only(lua_State* lua, int index);
void make_writable(lua_State* lua, int index);

/// False for whatever is no table.
bool is_read_only(lua_State* lua, int index);

} // namespace troupe::kv::script
