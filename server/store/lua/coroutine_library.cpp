// The `coroutine` library: Lua's functions, wrapped so that a coroutine cannot escape the limits.

#include "server/store/lua/script_context.hpp"

namespace troupe::store::lua {

namespace coroutines {

class thread_scope {
 public:
  thread_scope(lua_State* caller, lua_State* coroutine) : caller_(caller) {
    vm::of(caller_).switch_to(coroutine);
  }
  thread_scope(const thread_scope&) = delete;
  thread_scope& operator=(const thread_scope&) = delete;
  ~thread_scope() { vm::of(caller_).switch_to(caller_); }

 private:
  lua_State* caller_;
};

int resume(lua_State* lua) {
  constexpr std::uint64_t steps = 100;
  lua_State* const coroutine = lua_tothread(lua, 1);
  luaL_argcheck(lua, coroutine, 1, "coroutine expected");
  const thread_scope scope(lua, coroutine);
  const int results = call_wrapped(lua);
  vm::of(lua).check_status(lua, lua_status(coroutine));
  vm::of(lua).charge_and_poll(lua, steps); // each switch restarts the hook's count
  return results;
}

/// The function that coroutine.wrap returns. Upvalues: Lua's coroutine.resume, and the coroutine.
int resume_or_raise(lua_State* lua) {
  lua_pushvalue(lua, lua_upvalueindex(2));
  lua_insert(lua, 1);
  const int results = resume(lua);
  if (lua_toboolean(lua, -results))
    return results - 1;
  if (lua_isstring(lua, -1)) {
    luaL_where(lua, 1);
    lua_insert(lua, -2);
    lua_concat(lua, 2);
  }
  return lua_error(lua);
}

/// coroutine.wrap. Upvalues: Lua's coroutine.create and coroutine.resume.
int create_wrapped(lua_State* lua) {
  call_wrapped(lua);
  lua_pushvalue(lua, lua_upvalueindex(2));
  lua_insert(lua, -2);
  lua_pushcclosure(lua, resume_or_raise, 2);
  return 1;
}

} // namespace coroutines

void open_coroutines(lua_State* lua) {
  lua_getglobal(lua, LUA_COLIBNAME); // opened with the base library
  lua_getfield(lua, -1, "create");
  lua_getfield(lua, -2, "resume");
  lua_pushcclosure(lua, coroutines::create_wrapped, 2);
  lua_setfield(lua, -2, "wrap");
  wrap(lua, "resume", coroutines::resume);
  publish_library(lua, LUA_COLIBNAME);
}

} // namespace troupe::store::lua
