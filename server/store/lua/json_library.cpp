// The `cjson` library.

#include "server/store/lua/json.hpp"
#include "server/store/lua/script_context.hpp"

#include <fmt/format.h>

#include <climits>

namespace troupe::store::lua {

namespace cjson {

/// Pads the arguments with nil. Each setter applies its non-nil arguments and returns the current values.
void pad_arguments(lua_State* lua, int count) {
  luaL_argcheck(lua, lua_gettop(lua) <= count, count + 1, "found too many arguments");
  lua_settop(lua, count);
}

void integer_setting(lua_State* lua, int argument, int& setting, int min, int max) {
  if (!lua_isnil(lua, argument)) {
    const auto value = luaL_checkinteger(lua, argument);
    if (value < min || value > max)
      luaL_argerror(lua, 1, fmt::format("expected integer between {} and {}", min, max).c_str());
    setting = static_cast<int>(value);
  }
  lua_pushnumber(lua, setting);
}

/// @param accepts_booleans  use true and false for `on` and `off`
void enum_setting(lua_State* lua, int argument, int& setting, bool accepts_booleans) {
  static const char* const options[] = {"off", "on", "null", nullptr};
  if (accepts_booleans && lua_isboolean(lua, argument))
    setting = lua_toboolean(lua, argument);
  else if (!lua_isnil(lua, argument))
    setting = luaL_checkoption(lua, argument, nullptr, options);
  if (accepts_booleans && setting < 2)
    lua_pushboolean(lua, setting);
  else
    lua_pushstring(lua, options[setting]);
}

int encode_sparse_array(lua_State* lua) {
  auto& settings = current_script(lua).json;
  pad_arguments(lua, 3);
  int converts = settings.converts_sparse_arrays;
  enum_setting(lua, 1, converts, true);
  settings.converts_sparse_arrays = converts != 0;
  integer_setting(lua, 2, settings.sparse_ratio, 0, INT_MAX);
  integer_setting(lua, 3, settings.sparse_safe, 0, INT_MAX);
  return 3;
}

template <int json_settings::*Setting, int Min, int Max>
int set_integer(lua_State* lua) {
  pad_arguments(lua, 1);
  integer_setting(lua, 1, current_script(lua).json.*Setting, Min, Max);
  return 1;
}

template <int json_settings::*Setting>
int set_option(lua_State* lua) {
  pad_arguments(lua, 1);
  enum_setting(lua, 1, current_script(lua).json.*Setting, true);
  return 1;
}

constexpr luaL_Reg functions[] = {
    {"encode", encode_json},
    {"decode", decode_json},
    {"encode_sparse_array", encode_sparse_array},
    {"encode_max_depth", set_integer<&json_settings::encode_max_depth, 1, INT_MAX>},
    {"decode_max_depth", set_integer<&json_settings::decode_max_depth, 1, INT_MAX>},
    {"encode_number_precision", set_integer<&json_settings::precision, 1, 14>},
    {"encode_keep_buffer", set_option<&json_settings::keeps_buffer>},
    {"encode_invalid_numbers", set_option<&json_settings::encode_invalid_numbers>},
    {"decode_invalid_numbers", set_option<&json_settings::decode_invalid_numbers>},
    {nullptr, nullptr}};

void populate_module(lua_State* lua) {
  luaL_register(lua, nullptr, functions);
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  lua_pushliteral(lua, "cjson");
  lua_setfield(lua, -2, "_NAME");
  lua_pushliteral(lua, "2.1.0");
  lua_setfield(lua, -2, "_VERSION");
}

/// cjson.new. The new module table shares its settings with the global one.
int create(lua_State* lua) {
  lua_newtable(lua);
  populate_module(lua);
  return 1;
}

} // namespace cjson

void open_json(lua_State* lua) {
  lua_newtable(lua);
  cjson::populate_module(lua);
  lua_pushcfunction(lua, cjson::create);
  lua_setfield(lua, -2, "new");
  publish_library(lua, "cjson");
}

} // namespace troupe::store::lua
