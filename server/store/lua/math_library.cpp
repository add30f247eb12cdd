// The `math` library. Lua's math.random uses rand(), which all threads share, so it is replaced.

#include "server/store/lua/script_context.hpp"

#include <cmath>

namespace troupe::store::lua {

namespace mathematics {

/// The POSIX lrand48 generator, so that a script that sets a seed gets the same numbers as in Redis.
constexpr std::uint64_t seed_state(std::uint32_t seed) { return (std::uint64_t{seed} << 16) + 0x330e; }

/// Scrambles the seed, because seeds are often small or consecutive.
constexpr std::uint64_t mix(std::uint64_t seed) {
  seed = (seed ^ seed >> 30) * 0xbf58476d1ce4e5b9 + 0x9e3779b97f4a7c15;
  seed = (seed ^ seed >> 27) * 0x94d049bb133111eb;
  return seed ^ seed >> 31;
}

double next_fraction(lua_State* lua) {
  constexpr std::uint64_t range = std::uint64_t{1} << 48;
  constexpr std::uint64_t max_random = (std::uint64_t{1} << 31) - 1;
  auto& script = current_script(lua);
  if (!script.rng_state)
    script.rng_state = mix(script.env.random_seed());
  auto& state = *script.rng_state;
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

constexpr luaL_Reg functions[] = {{"random", random}, {"randomseed", randomseed}, {nullptr, nullptr}};

} // namespace mathematics

void open_math(lua_State* lua) {
  open_standard_library(lua, luaopen_math);
  luaL_register(lua, nullptr, mathematics::functions);
  publish_library(lua, LUA_MATHLIBNAME);
}

} // namespace troupe::store::lua
