#pragma once
// Conversion between Lua values and RESP replies, by the rules of Redis's Lua API.

#include "server/store/lua/lua.hpp"
#include "server/store/reply.hpp"

#include <string>
#include <string_view>

namespace troupe::store::lua {

/// Converts an encoded reply to a Lua value and pushes it.
/// @param protocol  2: maps and sets become flat arrays, and null becomes `false`; 3: as after
///   redis.setresp(3)
void push_reply(lua_State* lua, std::string_view encoded_reply, int protocol);

/// Converts the Lua value at `index` to a reply and appends it to `out`. Stops early if `out` is full.
void append_as_reply(lua_State* lua, int index, reply& out);

/// Formats a value like `tostring`, ignoring `__tostring`: `nil`, `1.5`, `table: 0x...`.
std::string to_display_string(lua_State* lua, int index);

/// Pushes a table with one field, such as {err = "ERR ..."}.
void push_status_table(lua_State* lua, const char* field, std::string_view line);

/// Compiles source code, and pushes the function or the error. Returns whether it succeeded. Rejects
/// bytecode, which could escape the sandbox, and source of more than 1 MB.
bool load_source(lua_State* lua, std::string_view text, const char* name);

} // namespace troupe::store::lua
