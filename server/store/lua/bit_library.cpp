// The `bit` library (LuaBitOp): bitwise operations on 32-bit integers.

#include "server/store/lua/script_context.hpp"

#include <algorithm>
#include <bit>
#include <functional>

namespace troupe::store::lua {

namespace bits {

std::uint32_t argument(lua_State* lua, int index) {
  // Adding 2^52 + 2^51 moves the integer part into the low bits of the mantissa.
  constexpr double rounding_bias = 6755399441055744.0;
  return static_cast<std::uint32_t>(
      std::bit_cast<std::uint64_t>(luaL_checknumber(lua, index) + rounding_bias));
}

int push_bits(lua_State* lua, std::uint32_t value) {
  lua_pushnumber(lua, static_cast<std::int32_t>(value));
  return 1;
}

template <class Operation>
int fold(lua_State* lua, Operation&& operation) {
  auto result = argument(lua, 1);
  for (int n = lua_gettop(lua); n > 1; --n)
    result = operation(result, argument(lua, n));
  return push_bits(lua, result);
}

template <class Operation>
int shift(lua_State* lua, Operation&& operation) {
  const auto value = argument(lua, 1);
  return push_bits(lua, operation(value, static_cast<int>(argument(lua, 2) & 31)));
}

int tohex(lua_State* lua) {
  constexpr int max_digits = 8;
  auto value = argument(lua, 1);
  const auto width = lua_isnone(lua, 2) ? max_digits : static_cast<std::int32_t>(argument(lua, 2));
  const char* const digits = width < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
  const auto count = width < -max_digits || width > max_digits ? max_digits : std::abs(width);
  char text[max_digits];
  for (int n = count; n-- > 0; value >>= 4)
    text[n] = digits[value & 15];
  lua_pushlstring(lua, text, static_cast<std::size_t>(count));
  return 1;
}

constexpr luaL_Reg functions[] = {
    {"tobit", [](lua_State* lua) { return push_bits(lua, argument(lua, 1)); }},
    {"bnot", [](lua_State* lua) { return push_bits(lua, ~argument(lua, 1)); }},
    {"bswap", [](lua_State* lua) { return push_bits(lua, std::byteswap(argument(lua, 1))); }},
    {"band", [](lua_State* lua) { return fold(lua, std::bit_and()); }},
    {"bor", [](lua_State* lua) { return fold(lua, std::bit_or()); }},
    {"bxor", [](lua_State* lua) { return fold(lua, std::bit_xor()); }},
    {"lshift",
     [](lua_State* lua) { return shift(lua, [](auto value, int count) { return value << count; }); }},
    {"rshift",
     [](lua_State* lua) { return shift(lua, [](auto value, int count) { return value >> count; }); }},
    {"arshift",
     [](lua_State* lua) {
       return shift(lua, [](auto value, int count) {
         return static_cast<std::uint32_t>(static_cast<std::int32_t>(value) >> count);
       });
     }},
    {"rol",
     [](lua_State* lua) {
       return shift(lua, [](auto value, int count) { return std::rotl(value, count); });
     }},
    {"ror",
     [](lua_State* lua) {
       return shift(lua, [](auto value, int count) { return std::rotr(value, count); });
     }},
    {"tohex", tohex},
    {nullptr, nullptr}};

} // namespace bits

void open_bits(lua_State* lua) {
  luaL_register(lua, "bit", bits::functions);
  publish_library(lua, "bit");
}

} // namespace troupe::store::lua
