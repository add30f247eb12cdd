// The functions of Lua that belong to no table.

#include "store/lua/lua_internals.hpp"
#include "store/lua/lua_table.hpp"
#include "store/lua/running.hpp"
#include "store/lua/values.hpp"

#include <climits>
#include <exception>

namespace troupe::kv::script {

namespace base {

/// Compiling may look at each of some ten thousand local variables for every word.
constexpr std::size_t longest_program = 1 << 20;

/// Errors of commands are tables. Scripts that catch one expect its text.
void replace_by_text(lua_State* lua, int index) {
  if (!lua_istable(lua, index))
    return;
  lua_getfield(lua, index, "err");
  if (lua_isstring(lua, -1))
    lua_replace(lua, index);
  else
    lua_pop(lua, 1);
}

/// An error is an exception, and takes long to go up through calls. Lua calls this where one begins.
/// Upvalues: how many calls there are where it ends, and perhaps the script's own function for errors.
int charge_for_error(lua_State* lua) {
  constexpr std::uint64_t steps = 600;
  const auto levels = count_of_c_calls(lua) - static_cast<unsigned>(lua_tonumber(lua, lua_upvalueindex(1)));
  charge(steps * levels);
  lua_settop(lua, 1);
  if (!lua_isnil(lua, lua_upvalueindex(2))) {
    lua_pushvalue(lua, lua_upvalueindex(2));
    lua_insert(lua, 1);
    lua_call(lua, 1, 1);
  }
  return 1;
}

/// Calls the function at index 2 with what follows. At index 1 is another one for errors, or nil. Returns
/// whether there was none, and the results or the error.
int call_protected(lua_State* lua, bool wants_text) {
  lua_pushnumber(lua, count_of_c_calls(lua));
  lua_pushvalue(lua, 1);
  lua_pushcclosure(lua, charge_for_error, 2);
  lua_replace(lua, 1);
  const int status = lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 1);
  if (status < 0)
    std::terminate(); // an exception that is not Lua's: see engine.cpp
  spend(lua, 1);
  if (status != 0 && wants_text)
    replace_by_text(lua, 2);
  lua_pushboolean(lua, status == 0);
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

int pcall(lua_State* lua) {
  luaL_checkany(lua, 1);
  lua_pushnil(lua);
  lua_insert(lua, 1);
  return call_protected(lua, true);
}

int xpcall(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_insert(lua, 1);
  return call_protected(lua, false);
}

int tostring(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (!luaL_callmeta(lua, 1, "__tostring"))
    push(lua, describe(lua, 1));
  return 1;
}

int unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = luaL_optint(lua, 2, 1);
  const std::int64_t last = luaL_optint(lua, 3, static_cast<int>(lua_objlen(lua, 1)));
  if (first > last)
    return 0;
  const auto count = last - first + 1;
  if (count > INT_MAX || !lua_checkstack(lua, static_cast<int>(count)))
    return luaL_error(lua, "too many results to unpack");
  spend(lua, static_cast<std::uint64_t>(count));
  for (auto n = first; n <= last; ++n)
    lua_rawgeti(lua, 1, static_cast<int>(n));
  return static_cast<int>(count);
}

int setmetatable(lua_State* lua) {
  if (is_read_only(lua, 1))
    return luaL_error(lua, "Attempt to modify a readonly table");
  return call_wrapped(lua);
}

/// What loading has left: a function, or an error, before which nil is returned.
int loaded(lua_State* lua, int status) {
  if (status == 0)
    return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int loadstring(lua_State* lua) {
  const auto text = to_view(lua, 1);
  return loaded(lua, load_text(lua, text, luaL_optstring(lua, 2, text.data())));
}

/// Lua would call the function while it compiles, and could collect what it still needs. So first all pieces.
int load(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  lua_settop(lua, 2);
  std::string text;
  for (;;) {
    lua_pushvalue(lua, 1);
    if (const int status = lua_pcall(lua, 0, 1, 0); status != 0)
      return loaded(lua, status);
    if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1)) {
      lua_pushliteral(lua, "reader function must return a string");
      return loaded(lua, LUA_ERRRUN);
    }
    const auto piece = lua_isnil(lua, -1) ? std::string_view() : to_view(lua, -1);
    if (piece.empty())
      return loaded(lua, load_text(lua, text, name));
    spend(lua, 1 + piece.size());
    if (text.size() <= longest_program)
      text += piece;
    lua_pop(lua, 1);
  }
}

/// Scripts may ask how much memory they use, and collect garbage, but not change when that is done.
int collectgarbage(lua_State* lua) {
  static const char* const options[] = {"collect", "count",      "stop",     "restart",
                                        "step",    "setstepmul", "setpause", nullptr};
  const int option = luaL_checkoption(lua, 1, "collect", options);
  const int kilobytes = lua_gc(lua, LUA_GCCOUNT, 0);
  if (option == 1) {
    lua_pushnumber(lua, kilobytes + lua_gc(lua, LUA_GCCOUNTB, 0) / 1024.0);
    return 1;
  }
  if (option == 0) {
    constexpr std::uint64_t steps_for_kilobyte = 50;
    spend(lua, steps_for_kilobyte * static_cast<std::uint64_t>(kilobytes));
    lua_gc(lua, LUA_GCCOLLECT, 0);
  }
  lua_pushnumber(lua, 0);
  return 1;
}

int gcinfo(lua_State* lua) {
  lua_pushnumber(lua, lua_gc(lua, LUA_GCCOUNT, 0));
  return 1;
}

/// A thread begins to count its instructions anew.
int create_thread(lua_State* lua) {
  constexpr std::uint64_t steps = 1000;
  spend(lua, steps);
  return call_wrapped(lua);
}

int missing_global(lua_State* lua) {
  const auto name = describe(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name.c_str());
}

/// As much as `tostring` and others are; Lua itself has these, too.
constexpr const char* forbidden[] = {"dofile", "getfenv", "loadfile", "newproxy", "print", "setfenv"};

constexpr luaL_Reg functions[] = {{"collectgarbage", collectgarbage},
                                  {"gcinfo", gcinfo},
                                  {"load", load},
                                  {"loadstring", loadstring},
                                  {"pcall", pcall},
                                  {"tostring", tostring},
                                  {"unpack", unpack},
                                  {"xpcall", xpcall},
                                  {nullptr, nullptr}};

} // namespace base

int load_text(lua_State* lua, std::string_view text, const char* name) {
  constexpr std::uint64_t steps_for_byte = 4;
  spend(lua, steps_for_byte * text.size());
  // Lua goes through the list of a condition's jumps whenever it adds one.
  std::uint64_t jumps = 0;
  for (const std::string_view word : {"and", "or", "elseif", "break"})
    for (auto at = text.find(word); at != text.npos; at = text.find(word, at + word.size()))
      ++jumps;
  spend(lua, jumps * jumps / 2);
  if (text.size() > base::longest_program) {
    lua_pushliteral(lua, "a script may have 1 MB");
    return LUA_ERRSYNTAX;
  }
  if (text.starts_with(LUA_SIGNATURE[0])) {
    lua_pushliteral(lua, "unexpected symbol near 'char(27)'");
    return LUA_ERRSYNTAX;
  }
  return luaL_loadbuffer(lua, text.data(), text.size(), name);
}

void open_base(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_base);
  lua_pushliteral(lua, "");
  lua_call(lua, 1, 0);

  lua_getfield(lua, LUA_GLOBALSINDEX, "coroutine");
  wrap(lua, "create", base::create_thread);
  wrap(lua, "wrap", base::create_thread);
  make_read_only(lua, -1);
  lua_pop(lua, 1);

  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  wrap(lua, "setmetatable", base::setmetatable);
  luaL_register(lua, nullptr, base::functions);
  for (const auto* name : base::forbidden) {
    lua_pushnil(lua);
    lua_setfield(lua, -2, name);
  }
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, base::missing_global);
  lua_setfield(lua, -2, "__index");
  make_read_only(lua, -1);
  lua_setmetatable(lua, -2);
  lua_pop(lua, 1);
}

} // namespace troupe::kv::script
