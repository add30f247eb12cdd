// The `math` library. All results, including math.random, are deterministic: see lua_numbers.cpp.

#include "store/lua/lua_table.hpp"
#include "store/lua/script_context.hpp"

#include <cmath>

namespace troupe::store::lua {

namespace mathematics {

/// The POSIX lrand48 generator, so that a script that sets a seed gets the same numbers as in Redis.
constexpr std::uint64_t seed_state(std::uint32_t seed) { return (std::uint64_t{seed} << 16) + 0x330e; }

double next_fraction(lua_State* lua) {
  constexpr std::uint64_t range = std::uint64_t{1} << 48;
  constexpr std::uint64_t max_random = (std::uint64_t{1} << 31) - 1;
  auto& state = current_script(lua).rng_state;
  state = (state * 0x5deece66d + 0xb) % range;
  return static_cast<double>((state >> 17) % max_random) / static_cast<double>(max_random);
}

int random(lua_State* lua) {
  const double fraction = next_fraction(lua);
  const int arguments = lua_gettop(lua);
  if (arguments == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  if (arguments > 2)
    return luaL_error(lua, "wrong number of arguments");
  const double first = arguments == 1 ? 1 : luaL_checkint(lua, 1);
  const double last = luaL_checkint(lua, arguments);
  luaL_argcheck(lua, first <= last, arguments, "interval is empty");
  lua_pushnumber(lua, std::floor(fraction * (last - first + 1)) + first);
  return 1;
}

int randomseed(lua_State* lua) {
  current_script(lua).rng_state = seed_state(static_cast<std::uint32_t>(luaL_checkint(lua, 1)));
  return 0;
}

/// Replaces Lua's function, because some builds of Lua inline the C call that would be charged.
int fmod(lua_State* lua) {
  constexpr std::uint64_t large_quotient_steps = 2000; // libc iterates once per bit of the quotient
  const double divisor = luaL_checknumber(lua, 2);
  const double dividend = luaL_checknumber(lua, 1);
  charge(std::abs(dividend / divisor) > 0x1p64 ? large_quotient_steps : 0);
  lua_pushnumber(lua, std::fmod(dividend, divisor));
  return 1;
}

constexpr luaL_Reg functions[] = {
    {"fmod", fmod}, {"mod", fmod}, {"random", random}, {"randomseed", randomseed}, {nullptr, nullptr}};

} // namespace mathematics

void open_math(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_math);
  lua_pushliteral(lua, LUA_MATHLIBNAME);
  lua_call(lua, 1, 0);
  lua_getfield(lua, LUA_GLOBALSINDEX, LUA_MATHLIBNAME);
  luaL_register(lua, nullptr, mathematics::functions);
  make_read_only(lua, -1);
  lua_pop(lua, 1);
}

} // namespace troupe::store::lua
