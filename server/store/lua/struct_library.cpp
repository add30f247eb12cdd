// The `struct` library: packs and unpacks binary data.

#include "server/store/lua/script_context.hpp"
#include "server/store/text/portable_numbers.hpp"

#include <bit>
#include <climits>
#include <cstring>

namespace troupe::store::lua {

namespace structs {

bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// Parses a format such as `>I2 s`: one letter per value, some with a size, and modifiers for byte order and
/// alignment.
class format_reader {
 public:
  format_reader(lua_State* lua, const char* format) : lua_(lua), next_(format) {
    charge_or_abort(lua, std::strlen(format));
  }

  struct value {
    char letter;
    std::size_t size;    ///< 0 if variable
    std::size_t padding; ///< alignment bytes before the value
  };

  bool has_more() const { return *next_ != 0; }
  /// Parses the next option. The returned letter is 0 for a modifier.
  /// @param position  the 0-based offset of the next value in the data
  value read(std::size_t position) {
    value option{*next_++, 0, 0};
    option.size = read_size(option.letter);
    if (is_value(option.letter)) {
      if (option.size > 0 && option.letter != 'c') {
        const auto alignment = std::min(option.size, alignment_);
        option.padding = (alignment - (position & (alignment - 1))) & (alignment - 1);
      }
    } else {
      read_modifier(option.letter);
      option.letter = 0;
    }
    return option;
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
      constexpr std::size_t max_size = 32;
      const auto size = read_number(4);
      if (size > max_size)
        luaL_error(lua_, "integral size %d is larger than limit of %d", static_cast<int>(size),
                   static_cast<int>(max_size));
      return size;
    }
    default:
      return 0;
    }
  }

  std::size_t read_number(std::size_t default_value) {
    if (!is_digit(*next_))
      return default_value;
    std::size_t number = 0;
    for (; is_digit(*next_); ++next_) {
      number = 10 * number + static_cast<std::size_t>(*next_ - '0');
      if (number > INT_MAX)
        luaL_error(lua_, "integral size overflow");
    }
    return number;
  }

  void read_modifier(char modifier) {
    constexpr std::size_t default_alignment = 8;
    switch (modifier) {
    case ' ':
      break;
    case '>':
      is_big_endian_ = true;
      break;
    case '<':
      is_big_endian_ = false;
      break;
    case '!':
      alignment_ = read_number(default_alignment);
      if (!std::has_single_bit(alignment_))
        luaL_error(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
      break;
    default:
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", modifier));
    }
  }

  lua_State* lua_;
  const char* next_;
  std::size_t alignment_ = 1;
  bool is_big_endian_ = false;
};

// ---- number conversions

void add_integer(metered_buffer& out, std::uint64_t bits, std::size_t size, bool is_big_endian) {
  for (std::size_t n = 0; n < size; ++n) {
    const auto byte_index = is_big_endian ? size - 1 - n : n;
    out.add(byte_index < sizeof bits ? static_cast<char>(bits >> (8 * byte_index)) : '\0');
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

void add_float(metered_buffer& out, double number, std::size_t size, bool is_big_endian) {
  const auto bits = size == 4 ? std::bit_cast<std::uint32_t>(static_cast<float>(number))
                              : std::bit_cast<std::uint64_t>(number);
  add_integer(out, bits, size, is_big_endian);
}

double read_float(std::string_view bytes, bool is_big_endian) {
  std::uint64_t bits = 0;
  for (std::size_t n = 0; n < bytes.size(); ++n)
    bits = bits << 8 | static_cast<unsigned char>(bytes[is_big_endian ? n : bytes.size() - 1 - n]);
  return bytes.size() == 4 ? std::bit_cast<float>(static_cast<std::uint32_t>(bits))
                           : std::bit_cast<double>(bits);
}

int pack(lua_State* lua) {
  format_reader format(lua, luaL_checkstring(lua, 1));
  lua_pushnil(lua); // so that errors report a missing argument as nil
  metered_buffer out(lua);
  int argument = 2;
  while (format.has_more()) {
    const auto option = format.read(out.size());
    for (std::size_t n = 0; n < option.padding; ++n)
      out.add('\0');
    switch (option.letter) {
    case 0:
      break;
    case 'x':
      out.add('\0');
      break;
    case 'f':
    case 'd':
      add_float(out, luaL_checknumber(lua, argument++), option.size, format.is_big_endian());
      break;
    case 'c':
    case 's': {
      const auto text = to_view(lua, argument++);
      luaL_argcheck(lua, text.size() >= option.size, argument, "string too short");
      out.add(option.size == 0 ? text : text.substr(0, option.size));
      if (option.letter == 's')
        out.add('\0');
      break;
    }
    default:
      add_integer(out, to_uint64(luaL_checknumber(lua, argument++)), option.size, format.is_big_endian());
    }
  }
  out.push();
  return 1;
}

int unpack(lua_State* lua) {
  format_reader format(lua, luaL_checkstring(lua, 1));
  const auto data = to_view(lua, 2);
  auto pos = static_cast<std::size_t>(luaL_optinteger(lua, 3, 1));
  luaL_argcheck(lua, pos > 0, 3, "offset must be 1 or greater");
  --pos;
  const auto check_size = [&](std::size_t size) {
    luaL_argcheck(lua, size <= data.size() && pos <= data.size() - size, 2, "data string too short");
  };
  int count = 0;
  while (format.has_more()) {
    const auto option = format.read(pos);
    pos += option.padding;
    check_size(option.size);
    luaL_checkstack(lua, 2, "too many results");
    charge_or_abort(lua, 1);
    auto bytes = data.substr(pos, option.size);
    switch (option.letter) {
    case 0:
      continue;
    case 'x':
      break;
    case 'f':
    case 'd':
      lua_pushnumber(lua, read_float(bytes, format.is_big_endian()));
      break;
    case 'c':
      if (option.size == 0) {
        if (count == 0 || !lua_isnumber(lua, -1))
          return luaL_error(lua, "format 'c0' needs a previous size");
        const auto size = static_cast<std::size_t>(to_uint64(lua_tonumber(lua, -1)));
        lua_pop(lua, 1);
        --count;
        check_size(size);
        bytes = data.substr(pos, size);
      }
      push(lua, bytes);
      break;
    case 's': {
      const auto end = data.find('\0', pos);
      if (end == data.npos)
        return luaL_error(lua, "unfinished string in data");
      bytes = data.substr(pos, end - pos);
      push(lua, bytes);
      ++pos; // skip the NUL
      break;
    }
    default:
      lua_pushnumber(lua, read_integer(bytes, format.is_big_endian(), option.letter >= 'a'));
    }
    pos += bytes.size();
    count += option.letter != 'x';
  }
  lua_pushnumber(lua, static_cast<double>(pos + 1));
  return count + 1;
}

int size(lua_State* lua) {
  format_reader format(lua, luaL_checkstring(lua, 1));
  std::size_t sum = 0;
  while (format.has_more()) {
    const auto option = format.read(sum);
    luaL_argcheck(lua, option.letter != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(lua, option.letter != 'c' || option.size > 0, 1, "option 'c0' has no fixed size");
    sum += option.padding + option.size;
  }
  lua_pushnumber(lua, static_cast<double>(sum));
  return 1;
}

constexpr luaL_Reg functions[] = {{"pack", pack}, {"unpack", unpack}, {"size", size}, {nullptr, nullptr}};

} // namespace structs

void open_structs(lua_State* lua) {
  luaL_register(lua, "struct", structs::functions);
  publish_library(lua, "struct");
}

} // namespace troupe::store::lua
