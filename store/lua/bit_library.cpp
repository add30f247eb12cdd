// The `bit` library (LuaBitOp): bitwise operations on 32-bit integers.

#include "store/lua/lua_table.hpp"
#include "store/lua/running.hpp"
#include "store/portable_numbers.hpp"

#include <algorithm>
#include <bit>

namespace troupe::kv::script {

namespace bits {

std::uint32_t argument(lua_State* lua, int n) {
  // Adding 2^52 + 2^51 moves the integer part into the low bits of the mantissa.
  constexpr double mover = 6755399441055744.0;
  return static_cast<std::uint32_t>(
      std::bit_cast<std::uint64_t>(canonical_nan(luaL_checknumber(lua, n) + mover)));
}

int push_bits(lua_State* lua, std::uint32_t b) {
  lua_pushnumber(lua, static_cast<std::int32_t>(b));
  return 1;
}

template <class Join>
int join(lua_State* lua, Join&& with) {
  auto all = argument(lua, 1);
  for (int n = lua_gettop(lua); n > 1; --n)
    all = with(all, argument(lua, n));
  return push_bits(lua, all);
}

template <class Move>
int move(lua_State* lua, Move&& by) {
  const auto b = argument(lua, 1);
  return push_bits(lua, by(b, static_cast<int>(argument(lua, 2) & 31)));
}

int tohex(lua_State* lua) {
  constexpr int most_digits = 8;
  auto b = argument(lua, 1);
  const auto wanted = lua_isnone(lua, 2) ? most_digits : static_cast<std::int32_t>(argument(lua, 2));
  const char* const digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
  const auto count = wanted < -most_digits || wanted > most_digits ? most_digits : std::abs(wanted);
  char text[most_digits];
  for (int n = count; n-- > 0; b >>= 4)
    text[n] = digits[b & 15];
  lua_pushlstring(lua, text, static_cast<std::size_t>(count));
  return 1;
}

constexpr luaL_Reg functions[] = {
    {"tobit", [](lua_State* lua) { return push_bits(lua, argument(lua, 1)); }},
    {"bnot", [](lua_State* lua) { return push_bits(lua, ~argument(lua, 1)); }},
    {"bswap", [](lua_State* lua) { return push_bits(lua, __builtin_bswap32(argument(lua, 1))); }},
    {"band", [](lua_State* lua) { return join(lua, std::bit_and()); }},
    {"bor", [](lua_State* lua) { return join(lua, std::bit_or()); }},
    {"bxor", [](lua_State* lua) { return join(lua, std::bit_xor()); }},
    {"lshift", [](lua_State* lua) { return move(lua, [](auto b, int n) { return b << n; }); }},
    {"rshift", [](lua_State* lua) { return move(lua, [](auto b, int n) { return b >> n; }); }},
    {"arshift",
     [](lua_State* lua) {
       return move(
           lua, [](auto b, int n) { return static_cast<std::uint32_t>(static_cast<std::int32_t>(b) >> n); });
     }},
    {"rol", [](lua_State* lua) { return move(lua, [](auto b, int n) { return std::rotl(b, n); }); }},
    {"ror", [](lua_State* lua) { return move(lua, [](auto b, int n) { return std::rotr(b, n); }); }},
    {"tohex", tohex},
    {nullptr, nullptr}};

} // namespace bits

void open_bits(lua_State* lua) {
  luaL_register(lua, "bit", bits::functions);
  make_read_only(lua, -1);
  lua_pop(lua, 1);
}

} // namespace troupe::kv::script
