#pragma once
// Between values of Lua and answers, as Redis converts them.

#include "store/lua/lua.hpp"
#include "store/reply.hpp"

#include <string>
#include <string_view>

namespace troupe::kv::script {

/// Pushes what a script sees of an answer: tables with `ok` or `err`, strings, numbers and so on.
/// @param protocol  2: what RESP2 has no form for is flat, and nothing is `false`; 3: as Redis's setresp(3)
void push_answer(lua_State* lua, std::string_view answer, int protocol);

/// Adds what a script returns.
void add_value(lua_State* lua, int index, reply& out);

/// As `tostring` shows a value that has no say in it: `nil`, `1.5`, `table: 0x...`.
std::string describe(lua_State* lua, int index);

/// Pushes a table with one field, such as {err = "ERR ..."}.
void push_line(lua_State* lua, const char* field, std::string_view line);

/// Compiles a text, as luaL_loadbuffer does. Refuses programs that are compiled already, which could do
/// anything, and those that would take long to compile.
int load_text(lua_State* lua, std::string_view text, const char* name);

} // namespace troupe::kv::script
