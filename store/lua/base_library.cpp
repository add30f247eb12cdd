// Lua's base library (the global functions), sandboxed and metered.

#include "store/lua/lua_internals.hpp"
#include "store/lua/lua_table.hpp"
#include "store/lua/script_context.hpp"
#include "store/lua/values.hpp"

#include <algorithm>
#include <climits>
#include <cstring>
#include <exception>

// Defined by Lua (ldo.c).
int luaD_rawrunprotected(lua_State* lua, void (*function)(lua_State*, void*), void* data);

namespace troupe::store::lua {

namespace base {

constexpr std::uint64_t error_steps = 600; ///< the cost of throwing a C++ exception
/// Bounds compile time: the compiler may scan tens of thousands of locals for every identifier.
constexpr std::size_t max_source_bytes = 1 << 20;

/// Command errors are tables, but a script that catches one expects the message string.
void unwrap_error_table(lua_State* lua, int index) {
  if (!lua_istable(lua, index))
    return;
  lua_getfield(lua, index, "err");
  if (lua_isstring(lua, -1))
    lua_replace(lua, index);
  else
    lua_pop(lua, 1);
}

/// A message handler that charges for unwinding, which is slow because Lua errors are C++ exceptions.
/// Upvalues: the C call depth of the pcall, and the script's own handler or nil.
int charge_for_error(lua_State* lua) {
  const auto levels = c_call_depth(lua) - static_cast<unsigned>(lua_tonumber(lua, lua_upvalueindex(1)));
  charge(error_steps * levels);
  lua_settop(lua, 1);
  if (!lua_isnil(lua, lua_upvalueindex(2))) {
    lua_pushvalue(lua, lua_upvalueindex(2));
    lua_insert(lua, 1);
    lua_call(lua, 1, 1);
  }
  return 1;
}

/// Stack on entry: a message handler or nil, the function, its arguments. Returns a success flag followed by
/// the results or the error, like pcall.
int call_protected(lua_State* lua, bool unwraps_errors) {
  lua_pushnumber(lua, c_call_depth(lua));
  lua_pushvalue(lua, 1);
  lua_pushcclosure(lua, charge_for_error, 2);
  lua_replace(lua, 1);
  const int status = lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 1);
  if (status < 0)
    std::terminate(); // a non-Lua exception: see engine.cpp
  charge_or_abort(lua, 1);
  if (status != 0 && unwraps_errors)
    unwrap_error_table(lua, 2);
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
    push(lua, to_display_string(lua, 1));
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
  charge_or_abort(lua, static_cast<std::uint64_t>(count));
  for (auto n = first; n <= last; ++n)
    lua_rawgeti(lua, 1, static_cast<int>(n));
  return static_cast<int>(count);
}

int setmetatable(lua_State* lua) {
  if (is_read_only(lua, 1))
    return luaL_error(lua, "Attempt to modify a readonly table");
  return call_wrapped(lua);
}

/// Returns the compiled function, or nil and the error.
int load_result(lua_State* lua, int status) {
  if (status == 0)
    return 1;
  charge(error_steps);
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int loadstring(lua_State* lua) {
  const auto text = to_view(lua, 1);
  return load_result(lua, load_source(lua, text, luaL_optstring(lua, 2, text.data())));
}

/// Reads the whole source first. Stock Lua calls the reader while compiling, when a garbage collection could
/// free objects that the compiler still needs.
int load(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  lua_settop(lua, 2);
  std::string text;
  for (;;) {
    lua_pushvalue(lua, 1);
    if (const int status = lua_pcall(lua, 0, 1, 0); status != 0)
      return load_result(lua, status);
    if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1)) {
      lua_pushliteral(lua, "reader function must return a string");
      return load_result(lua, LUA_ERRRUN);
    }
    const auto chunk = lua_isnil(lua, -1) ? std::string_view() : to_view(lua, -1);
    if (chunk.empty())
      return load_result(lua, load_source(lua, text, name));
    charge_or_abort(lua, 1 + chunk.size());
    if (text.size() <= max_source_bytes)
      text += chunk;
    lua_pop(lua, 1);
  }
}

/// Scripts may query memory use and force a collection, but cannot tune or stop the collector.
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
    constexpr std::uint64_t steps_per_kilobyte = 50;
    charge_or_abort(lua, steps_per_kilobyte * static_cast<std::uint64_t>(kilobytes));
    lua_gc(lua, LUA_GCCOLLECT, 0);
  }
  lua_pushnumber(lua, 0);
  return 1;
}

int gcinfo(lua_State* lua) {
  lua_pushnumber(lua, lua_gc(lua, LUA_GCCOUNT, 0));
  return 1;
}

/// Charged up front, because a new coroutine starts with a fresh instruction counter.
int create_coroutine(lua_State* lua) {
  constexpr std::uint64_t steps = 1000;
  charge_or_abort(lua, steps);
  return call_wrapped(lua);
}

/// Lua grows a coroutine's stack for the arguments outside any protected call, and exits the process if that
/// allocation fails. Growing the stack beforehand aborts only the script.
void reserve_arguments(lua_State* lua, lua_State* coroutine) {
  if (!coroutine)
    return;
  // Beyond LUAI_MAXCSTACK, lua_checkstack would reserve nothing.
  int count = std::min(lua_gettop(lua) + 1, LUAI_MAXCSTACK - lua_gettop(coroutine));
  const auto grow = [](lua_State* thread, void* slots) { lua_checkstack(thread, *static_cast<int*>(slots)); };
  if (luaD_rawrunprotected(coroutine, grow, &count) != 0)
    abort_script(lua);
}

/// lua_resume also creates these messages outside a protected call. Interned strings need no allocation.
void pin_resume_errors(lua_State* lua) {
  for (const auto* message :
       {"C stack overflow", "error in error handling", "cannot resume non-suspended coroutine"}) {
    lua_pushboolean(lua, 1);
    lua_setfield(lua, LUA_REGISTRYINDEX, message);
  }
}

int resume_coroutine(lua_State* lua) {
  reserve_arguments(lua, lua_tothread(lua, 1));
  return call_wrapped(lua);
}

/// Upvalue 2 is Lua's own function, which expects the coroutine in upvalue 1.
int resume_wrapped_coroutine(lua_State* lua) {
  reserve_arguments(lua, lua_tothread(lua, lua_upvalueindex(1)));
  return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

int wrap_coroutine(lua_State* lua) {
  create_coroutine(lua);
  lua_getupvalue(lua, -1, 1);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, resume_wrapped_coroutine, 2);
  return 1;
}

int missing_global(lua_State* lua) {
  const auto name = to_display_string(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name.c_str());
}

/// Standard functions that the sandbox removes.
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

int load_source(lua_State* lua, std::string_view text, const char* name) {
  constexpr std::uint64_t steps_per_byte = 4;
  charge_or_abort(lua, steps_per_byte * text.size());
  // Compiling is quadratic in the number of jumps: Lua walks the jump list whenever it appends to it.
  std::uint64_t jumps = 0;
  for (const std::string_view keyword : {"and", "or", "elseif", "break"})
    for (auto pos = text.find(keyword); pos != text.npos; pos = text.find(keyword, pos + keyword.size()))
      ++jumps;
  charge_or_abort(lua, jumps * jumps / 2);
  if (text.size() > base::max_source_bytes) {
    lua_pushliteral(lua, "script exceeds the 1 MB limit");
    return LUA_ERRSYNTAX;
  }
  if (text.starts_with(LUA_SIGNATURE[0])) {
    lua_pushliteral(lua, "unexpected symbol near 'char(27)'");
    return LUA_ERRSYNTAX;
  }
  constexpr std::size_t max_name_bytes = 1024; // Lua scans the name for every error message
  const std::string short_name(name, ::strnlen(name, max_name_bytes));
  return luaL_loadbuffer(lua, text.data(), text.size(), short_name.c_str());
}

void open_base(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_base);
  lua_pushliteral(lua, "");
  lua_call(lua, 1, 0);

  lua_getfield(lua, LUA_GLOBALSINDEX, "coroutine");
  wrap(lua, "create", base::create_coroutine);
  wrap(lua, "wrap", base::wrap_coroutine);
  wrap(lua, "resume", base::resume_coroutine);
  base::pin_resume_errors(lua);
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

} // namespace troupe::store::lua
