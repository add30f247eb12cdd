// Replacements for the C library functions that Debian's Lua links against. They are metered, ignore the
// locale, and give the same results on every processor and libc version.

#include "store/exact_math.hpp"
#include "store/lua/lua.hpp"
#include "store/lua/step_budget.hpp"
#include "store/portable_numbers.hpp"

#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>

using troupe::store::lua::charge;
namespace exact = troupe::store::exact;

namespace {

double charge_math_call(double result) {
  constexpr std::uint64_t steps = 300;
  charge(steps);
  return result;
}

/// Lua formats one value per call, and the conversion is the last character of the format.
int format_value(char* out, std::size_t capacity, const char* format, std::va_list arguments) {
  if (std::strchr("eEfgG", format[std::strlen(format) - 1]) == nullptr)
    return std::vsnprintf(out, capacity, format, arguments);
  return std::snprintf(out, capacity, format, troupe::store::canonical_nan(va_arg(arguments, double)));
}

/// The largest buffer that Lua passes to sprintf.
constexpr std::size_t max_formatted_bytes = 512;

} // namespace

extern "C" {

lua_Integer lua_tointeger(lua_State* lua, int index) {
  return troupe::store::to_int64(lua_tonumber(lua, index));
}

int troupe_lua_sprintf(char* out, const char* format, ...) {
  std::va_list arguments;
  va_start(arguments, format);
  const int length = format_value(out, max_formatted_bytes, format, arguments);
  va_end(arguments);
  return length;
}

/// Replaces sprintf where Lua was built with _FORTIFY_SOURCE.
int troupe_lua_sprintf_chk(char* out, int /*level*/, std::size_t capacity, const char* format, ...) {
  std::va_list arguments;
  va_start(arguments, format);
  const int length = format_value(out, capacity, format, arguments);
  va_end(arguments);
  return length;
}

double troupe_lua_strtod(const char* text, char** end) {
  const double value = std::strtod(text, end);
  charge(std::strlen(text) / 4); // includes whitespace, and text that fails to parse
  return value;
}

unsigned long troupe_lua_strtoul(const char* text, char** end, int base) {
  const auto value = std::strtoul(text, end, base);
  if (base == 2 && std::strpbrk(text, "bB") != nullptr) // only newer C libraries accept the prefix 0b
    *end = const_cast<char*>(text);
  charge(std::strlen(text) / 4); // includes whitespace, and text that fails to parse
  return value;
}

int troupe_lua_strcoll(const char* a, const char* b) {
  // Lua calls this once per embedded NUL. The result is irrelevant to a script that will be aborted.
  if (const auto* const budget = troupe::store::lua::current_budget; budget && budget->is_exhausted())
    return 1;
  std::size_t n = 0;
  while (a[n] == b[n] && a[n] != 0)
    ++n;
  charge(1 + n / 8);
  return static_cast<unsigned char>(a[n]) - static_cast<unsigned char>(b[n]);
}

double troupe_lua_pow(double x, double y) { return charge_math_call(exact::pow(x, y)); }
double troupe_lua_exp(double x) { return charge_math_call(exact::exp(x)); }
double troupe_lua_log(double x) { return charge_math_call(exact::log(x)); }
double troupe_lua_log10(double x) { return charge_math_call(exact::log10(x)); }
double troupe_lua_sin(double x) { return charge_math_call(exact::sin(x)); }
double troupe_lua_cos(double x) { return charge_math_call(exact::cos(x)); }
double troupe_lua_tan(double x) { return charge_math_call(exact::tan(x)); }
double troupe_lua_asin(double x) { return charge_math_call(exact::asin(x)); }
double troupe_lua_acos(double x) { return charge_math_call(exact::acos(x)); }
double troupe_lua_atan(double x) { return charge_math_call(exact::atan(x)); }
double troupe_lua_atan2(double y, double x) { return charge_math_call(exact::atan2(y, x)); }
double troupe_lua_sinh(double x) { return charge_math_call(exact::sinh(x)); }
double troupe_lua_cosh(double x) { return charge_math_call(exact::cosh(x)); }
double troupe_lua_tanh(double x) { return charge_math_call(exact::tanh(x)); }

/// Searches only a prefix. The collector searches `__mode` once per weak table and cannot be interrupted;
/// Lua's other callers pass short strings.
const char* troupe_lua_strchr(const char* text, int byte) {
  constexpr std::size_t max_length = 255;
  return static_cast<const char*>(std::memchr(text, byte, ::strnlen(text, max_length) + 1));
}

} // extern "C"
