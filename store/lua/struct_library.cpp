// The `struct` library: packs and unpacks binary data.

#include "store/lua/lua_table.hpp"
#include "store/lua/running.hpp"
#include "store/portable_numbers.hpp"

#include <bit>
#include <climits>
#include <cstring>

namespace troupe::kv::script {

namespace structs {

bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// Parses a format such as `>I2 s`: one letter per value, some with a size, and modifiers for byte order and
/// alignment.
class format_reader {
 public:
  format_reader(lua_State* lua, const char* format) : lua_(lua), next_(format) {}

  struct value {
    char letter;
    std::size_t size;    ///< 0 if variable
    std::size_t padding; ///< alignment bytes before the value
  };

  bool has_more() const { return *next_ != 0; }
  /// Parses the next option. The returned letter is 0 for a modifier.
  /// @param position  the 0-based offset of the next value in the data
  value read(std::size_t position) {
    value v{*next_++, 0, 0};
    v.size = read_size(v.letter);
    if (is_value(v.letter)) {
      if (v.size > 0 && v.letter != 'c') {
        const auto to = std::min(v.size, alignment_);
        v.padding = (to - (position & (to - 1))) & (to - 1);
      }
    } else {
      read_mark(v.letter);
      v.letter = 0;
    }
    return v;
  }
  bool is_big_endian() const { return is_big_endian_; }

 private:
  static bool is_value(char letter) { return std::strchr("bBhHlLTiIfdxcs", letter) != nullptr; }

  std::size_t read_size(char letter) {
    switch (letter) {
    case 'b':
    case 'B':
    case 'x':
      return 1;
    case 'h':
    case 'H':
      return 2;
    case 'f':
      return 4;
    case 'd':
    case 'l':
    case 'L':
    case 'T':
      return 8;
    case 'c':
      return read_number(1);
    case 'i':
    case 'I': {
      constexpr std::size_t most = 32;
      const auto size = read_number(4);
      if (size > most)
        luaL_error(lua_, "integral size %d is larger than limit of %d", static_cast<int>(size),
                   static_cast<int>(most));
      return size;
    }
    default:
      return 0;
    }
  }

  std::size_t read_number(std::size_t otherwise) {
    if (!is_digit(*next_))
      return otherwise;
    std::size_t n = 0;
    for (; is_digit(*next_); ++next_) {
      n = 10 * n + static_cast<std::size_t>(*next_ - '0');
      if (n > INT_MAX)
        luaL_error(lua_, "integral size overflow");
    }
    return n;
  }

  void read_mark(char mark) {
    constexpr std::size_t usual_alignment = 8;
    switch (mark) {
    case ' ':
      break;
    case '>':
      is_big_endian_ = true;
      break;
    case '<':
      is_big_endian_ = false;
      break;
    case '!':
      alignment_ = read_number(usual_alignment);
      if (!std::has_single_bit(alignment_))
        luaL_error(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
      break;
    default:
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", mark));
    }
  }

  lua_State* lua_;
  const char* next_;
  std::size_t alignment_ = 1;
  bool is_big_endian_ = false;
};

// ---- number conversions, with x86 semantics on every platform

void add_integer(charged_text& out, std::uint64_t bits, std::size_t size, bool is_big_endian) {
  for (std::size_t n = 0; n < size; ++n) {
    const auto place = is_big_endian ? size - 1 - n : n;
    out.add(place < sizeof bits ? static_cast<char>(bits >> (8 * place)) : '\0');
  }
}

double read_integer(std::string_view bytes, bool is_big_endian, bool is_signed) {
  std::uint64_t bits = 0;
  for (std::size_t n = 0; n < bytes.size(); ++n)
    bits = bits << 8 | static_cast<unsigned char>(bytes[is_big_endian ? n : bytes.size() - 1 - n]);
  if (!is_signed)
    return static_cast<double>(bits);
  if (bytes.size() < sizeof bits && !bytes.empty() && (bits >> (8 * bytes.size() - 1)) != 0)
    bits |= ~std::uint64_t{0} << (8 * bytes.size() - 1);
  return static_cast<double>(static_cast<std::int64_t>(bits));
}

void add_fraction(charged_text& out, double n, std::size_t size, bool is_big_endian) {
  n = canonical_nan(n);
  const auto bits =
      size == 4 ? std::bit_cast<std::uint32_t>(static_cast<float>(n)) : std::bit_cast<std::uint64_t>(n);
  add_integer(out, bits, size, is_big_endian);
}

double read_fraction(std::string_view bytes, bool is_big_endian) {
  std::uint64_t bits = 0;
  for (std::size_t n = 0; n < bytes.size(); ++n)
    bits = bits << 8 | static_cast<unsigned char>(bytes[is_big_endian ? n : bytes.size() - 1 - n]);
  return bytes.size() == 4 ? std::bit_cast<float>(static_cast<std::uint32_t>(bits))
                           : std::bit_cast<double>(bits);
}

int pack(lua_State* lua) {
  format_reader format(lua, luaL_checkstring(lua, 1));
  lua_pushnil(lua); // so that errors report a missing argument as nil
  charged_text out(lua);
  int argument = 2;
  while (format.has_more()) {
    const auto v = format.read(out.size());
    for (std::size_t n = 0; n < v.padding; ++n)
      out.add('\0');
    switch (v.letter) {
    case 0:
      break;
    case 'x':
      out.add('\0');
      break;
    case 'f':
    case 'd':
      add_fraction(out, luaL_checknumber(lua, argument++), v.size, format.is_big_endian());
      break;
    case 'c':
    case 's': {
      const auto text = to_view(lua, argument++);
      luaL_argcheck(lua, text.size() >= v.size, argument, "string too short");
      out.add(v.size == 0 ? text : text.substr(0, v.size));
      if (v.letter == 's')
        out.add('\0');
      break;
    }
    default:
      add_integer(out, to_uint64(luaL_checknumber(lua, argument++)), v.size, format.is_big_endian());
    }
  }
  out.push();
  return 1;
}

int unpack(lua_State* lua) {
  format_reader format(lua, luaL_checkstring(lua, 1));
  const auto data = to_view(lua, 2);
  auto at = static_cast<std::size_t>(luaL_optinteger(lua, 3, 1));
  luaL_argcheck(lua, at > 0, 3, "offset must be 1 or greater");
  --at;
  const auto check_size = [&](std::size_t size) {
    luaL_argcheck(lua, size <= data.size() && at <= data.size() - size, 2, "data string too short");
  };
  int count = 0;
  while (format.has_more()) {
    const auto v = format.read(at);
    at += v.padding;
    check_size(v.size);
    luaL_checkstack(lua, 2, "too many results");
    spend(lua, 1);
    auto bytes = data.substr(at, v.size);
    switch (v.letter) {
    case 0:
      continue;
    case 'x':
      break;
    case 'f':
    case 'd':
      lua_pushnumber(lua, read_fraction(bytes, format.is_big_endian()));
      break;
    case 'c':
      if (v.size == 0) {
        if (count == 0 || !lua_isnumber(lua, -1))
          return luaL_error(lua, "format 'c0' needs a previous size");
        const auto size = static_cast<std::size_t>(to_uint64(lua_tonumber(lua, -1)));
        lua_pop(lua, 1);
        --count;
        check_size(size);
        bytes = data.substr(at, size);
      }
      push(lua, bytes);
      break;
    case 's': {
      const auto end = data.find('\0', at);
      if (end == data.npos)
        return luaL_error(lua, "unfinished string in data");
      bytes = data.substr(at, end - at);
      push(lua, bytes);
      ++at; // skip the NUL
      break;
    }
    default:
      lua_pushnumber(lua, read_integer(bytes, format.is_big_endian(), v.letter >= 'a'));
    }
    at += bytes.size();
    count += v.letter != 'x';
  }
  lua_pushnumber(lua, static_cast<double>(at + 1));
  return count + 1;
}

int size(lua_State* lua) {
  format_reader format(lua, luaL_checkstring(lua, 1));
  std::size_t sum = 0;
  while (format.has_more()) {
    const auto v = format.read(sum);
    luaL_argcheck(lua, v.letter != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(lua, v.letter != 'c' || v.size > 0, 1, "option 'c0' has no fixed size");
    sum += v.padding + v.size;
  }
  lua_pushnumber(lua, static_cast<double>(sum));
  return 1;
}

constexpr luaL_Reg functions[] = {{"pack", pack}, {"unpack", unpack}, {"size", size}, {nullptr, nullptr}};

} // namespace structs

void open_structs(lua_State* lua) {
  luaL_register(lua, "struct", structs::functions);
  make_read_only(lua, -1);
  lua_pop(lua, 1);
}

} // namespace troupe::kv::script
