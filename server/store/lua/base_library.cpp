// Lua's base library (the global functions), sandboxed.

#include "server/store/lua/read_only.hpp"
#include "server/store/lua/script_context.hpp"
#include "server/store/lua/values.hpp"

#include <climits>
#include <cstring>

namespace troupe::store::lua {

namespace base {

constexpr std::size_t max_source_bytes = 1 << 20;

/// Command errors are tables, but a script that catches one expects the message string.
void unwrap_error_table(lua_State* lua) {
  if (!lua_istable(lua, -1))
    return;
  lua_getfield(lua, -1, "err");
  if (lua_isstring(lua, -1))
    lua_replace(lua, -2);
  else
    lua_pop(lua, 1);
}

/// Returns the success flag followed by the whole stack.
int return_with_flag(lua_State* lua, bool has_succeeded) {
  luaL_checkstack(lua, 1, "too many results");
  lua_pushboolean(lua, has_succeeded);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

int pcall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const bool has_succeeded = try_call(lua, lua_gettop(lua) - 1, LUA_MULTRET);
  if (!has_succeeded)
    unwrap_error_table(lua);
  return return_with_flag(lua, has_succeeded);
}

/// Calls the handler after unwinding. Lua would call it inside the hook that aborts the script, where hooks
/// are disabled.
int xpcall(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_insert(lua, 1);
  if (try_call(lua, 0, LUA_MULTRET)) {
    lua_pushboolean(lua, 1);
    lua_replace(lua, 1);
    return lua_gettop(lua);
  }
  if (!try_call(lua, 1, 1)) {
    lua_pop(lua, 1);
    lua_pushliteral(lua, "error in error handling");
  }
  return return_with_flag(lua, false);
}

/// Lua's own function overflows when it computes the count (CVE-2025-46817).
int unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = luaL_optint(lua, 2, 1);
  const std::int64_t last = luaL_optint(lua, 3, static_cast<int>(lua_objlen(lua, 1)));
  if (first > last)
    return 0;
  const auto count = last - first + 1;
  if (count > INT_MAX || !lua_checkstack(lua, static_cast<int>(count)))
    return luaL_error(lua, "too many results to unpack");
  auto& machine = vm::of(lua);
  for (auto n = first; n <= last; ++n) {
    machine.charge(lua, 1);
    lua_rawgeti(lua, 1, static_cast<int>(n));
  }
  return static_cast<int>(count);
}

// ---- functions that bypass metatables

int setmetatable(lua_State* lua) {
  check_writable(lua, 1);
  if (lua_istable(lua, 2))
    vm::of(lua).track_metatable(lua, 2);
  return call_wrapped(lua);
}

int rawset(lua_State* lua) {
  check_writable(lua, 1);
  return call_wrapped(lua);
}

/// Wraps rawget and next.
int read_through_proxy(lua_State* lua) {
  resolve_proxy(lua, 1);
  return call_wrapped(lua);
}

/// The upvalue is the wrapped `next`.
int pairs(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_pushvalue(lua, 1);
  lua_pushnil(lua);
  return 3;
}

// ---- compiling

/// Feeds the compiler short chunks, and ends the input if the run is aborted. Compiling can take quadratic
/// time, for example for `a or a or ...`, and this is the only way to interrupt it.
const char* read_source_chunk(lua_State* lua, void* unread, std::size_t* size) {
  constexpr std::size_t chunk_bytes = 256;
  constexpr std::uint64_t steps_per_byte = 4;
  auto& rest = *static_cast<std::string_view*>(unread);
  const auto chunk = rest.substr(0, chunk_bytes);
  rest.remove_prefix(chunk.size());
  *size = vm::of(lua).try_charge(steps_per_byte * chunk.size()) ? chunk.size() : 0;
  return chunk.data();
}

/// Returns the compiled function, or nil and the error.
int return_compiled(lua_State* lua, bool has_succeeded) {
  if (has_succeeded)
    return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int loadstring(lua_State* lua) {
  const auto text = to_view(lua, 1);
  return return_compiled(lua, load_source(lua, text, luaL_optstring(lua, 2, text.data())));
}

/// Reads the whole source first, so that no script code and no garbage collection runs inside the compiler.
int load(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  lua_settop(lua, 2);
  metered_buffer text(lua);
  while (text.size() <= max_source_bytes) {
    lua_pushvalue(lua, 1);
    if (!try_call(lua, 0, 1))
      return return_compiled(lua, false);
    if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1)) {
      lua_pushliteral(lua, "reader function must return a string");
      return return_compiled(lua, false);
    }
    if (lua_isnil(lua, -1) || to_view(lua, -1).empty())
      break;
    text.add(to_view(lua, -1));
    lua_pop(lua, 1);
  }
  return return_compiled(lua, load_source(lua, text.view(), name));
}

/// Scripts may query memory use and force a collection, but cannot tune or stop the collector.
int collectgarbage(lua_State* lua) {
  static const char* const options[] = {"collect", "count",      "stop",     "restart",
                                        "step",    "setstepmul", "setpause", nullptr};
  const int option = luaL_checkoption(lua, 1, "collect", options);
  auto& machine = vm::of(lua);
  if (option == 0) {
    machine.charge_and_poll(lua, byte_cost(machine.used_bytes()));
    machine.collect_all(lua);
  }
  lua_pushnumber(lua, option == 1 ? static_cast<double>(machine.used_bytes()) / 1024 : 0);
  return 1;
}

/// These access files, change what other scripts see, or create finalizers, which run with hooks disabled.
constexpr const char* forbidden[] = {"dofile", "getfenv", "loadfile", "newproxy", "print", "setfenv"};

constexpr luaL_Reg functions[] = {{"collectgarbage", collectgarbage},
                                  {"load", load},
                                  {"loadstring", loadstring},
                                  {"pcall", pcall},
                                  {"unpack", unpack},
                                  {"xpcall", xpcall},
                                  {nullptr, nullptr}};

} // namespace base

bool load_source(lua_State* lua, std::string_view text, const char* name) {
  if (text.size() > base::max_source_bytes) {
    lua_pushliteral(lua, "script exceeds the 1 MB limit");
    return false;
  }
  if (text.starts_with(LUA_SIGNATURE[0])) {
    lua_pushliteral(lua, "unexpected symbol near 'char(27)'");
    return false;
  }
  constexpr std::size_t max_name_bytes = 1024; // Lua scans the name for every error message
  const std::string short_name(name, ::strnlen(name, max_name_bytes));
  const int status = lua_load(lua, base::read_source_chunk, &text, short_name.c_str());
  vm::of(lua).check_status(lua, status);
  return status == 0;
}

void open_base(lua_State* lua) {
  open_standard_library(lua, luaopen_base);
  luaL_register(lua, nullptr, base::functions);
  wrap(lua, "setmetatable", base::setmetatable);
  wrap(lua, "rawset", base::rawset);
  wrap(lua, "rawget", base::read_through_proxy);
  wrap(lua, "next", base::read_through_proxy);
  lua_getfield(lua, -1, "next");
  lua_pushcclosure(lua, base::pairs, 1);
  lua_setfield(lua, -2, "pairs");
  for (const auto* name : base::forbidden) {
    lua_pushnil(lua);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

} // namespace troupe::store::lua
