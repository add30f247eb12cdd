// The `cmsgpack` library: MessagePack encoding and decoding.

#include "server/store/lua/script_context.hpp"

#include <algorithm>
#include <bit>
#include <climits>
#include <cmath>

namespace troupe::store::lua {

namespace message_pack {

bool is_integer(double value) {
  constexpr double end = 9223372036854775808.0;
  return value >= -end && value < end && std::trunc(value) == value;
}

class writer {
 public:
  explicit writer(lua_State* lua) : lua_(lua), out_(lua) {}

  void push_result() const { out_.push(); }

  /// Encodes the value on top of the stack without popping it.
  void encode_top(int depth = 0) {
    constexpr int max_depth = 16; // deeper tables are encoded as nil
    luaL_checkstack(lua_, 4, "in function mp_encode_lua_type");
    switch (lua_type(lua_, -1)) {
    case LUA_TSTRING:
      add_string(to_view(lua_, -1));
      break;
    case LUA_TBOOLEAN:
      out_.add(lua_toboolean(lua_, -1) ? '\xc3' : '\xc2');
      break;
    case LUA_TNUMBER:
      add_number(lua_tonumber(lua_, -1));
      break;
    case LUA_TTABLE:
      depth == max_depth ? out_.add('\xc0') : add_table(depth + 1);
      break;
    default:
      out_.add('\xc0');
      break;
    }
  }

 private:
  void add_tagged(char tag, std::uint64_t value, int bytes) {
    out_.add(tag);
    while (bytes-- > 0)
      out_.add(static_cast<char>(value >> (8 * bytes)));
  }

  void add_number(double value) {
    if (is_integer(value))
      add_integer(static_cast<std::int64_t>(value));
    else if (static_cast<double>(static_cast<float>(value)) == value)
      add_tagged('\xca', std::bit_cast<std::uint32_t>(static_cast<float>(value)), 4);
    else
      add_tagged('\xcb', std::bit_cast<std::uint64_t>(value), 8);
  }

  void add_integer(std::int64_t value) {
    const auto bits = static_cast<std::uint64_t>(value);
    if (value >= 0) {
      if (value < 0x80)
        out_.add(static_cast<char>(value));
      else if (value <= 0xff)
        add_tagged('\xcc', bits, 1);
      else if (value <= 0xffff)
        add_tagged('\xcd', bits, 2);
      else if (value <= 0xffffffff)
        add_tagged('\xce', bits, 4);
      else
        add_tagged('\xcf', bits, 8);
    } else if (value >= -32) {
      out_.add(static_cast<char>(value));
    } else if (value >= -0x80) {
      add_tagged('\xd0', bits, 1);
    } else if (value >= -0x8000) {
      add_tagged('\xd1', bits, 2);
    } else if (value >= -0x80000000ll) {
      add_tagged('\xd2', bits, 4);
    } else {
      add_tagged('\xd3', bits, 8);
    }
  }

  /// Writes the shortest length prefix: inside the tag, or in 1, 2 or 4 bytes. `tag8` is 0 for types without
  /// a 1-byte form.
  void add_size(std::size_t size, std::size_t fix_limit, char fix_tag, char tag8, char tag16, char tag32) {
    if (size < fix_limit)
      out_.add(static_cast<char>(fix_tag | static_cast<char>(size)));
    else if (size <= 0xff && tag8 != 0)
      add_tagged(tag8, size, 1);
    else if (size <= 0xffff)
      add_tagged(tag16, size, 2);
    else
      add_tagged(tag32, size, 4);
  }

  void add_string(std::string_view text) {
    add_size(text.size(), 32, '\xa0', '\xd9', '\xda', '\xdb');
    out_.add(text);
  }

  struct shape {
    std::size_t entries = 0;
    bool is_array = true; ///< the keys are 1 to `entries`
  };
  shape shape_of_top() {
    shape layout;
    double max_index = 0;
    for (lua_pushnil(lua_); next_entry(lua_, -2); lua_pop(lua_, 1)) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      layout.is_array = layout.is_array && key > 0 && is_integer(key);
      max_index = std::max(max_index, key);
      ++layout.entries;
    }
    layout.is_array = layout.is_array && max_index == static_cast<double>(layout.entries);
    return layout;
  }

  void add_table(int depth) {
    const auto layout = shape_of_top();
    if (layout.is_array) {
      add_size(layout.entries, 16, '\x90', 0, '\xdc', '\xdd');
      for (std::size_t n = 1; n <= layout.entries; ++n) {
        lua_rawgeti(lua_, -1, static_cast<int>(n));
        encode_top(depth);
        lua_pop(lua_, 1);
      }
      return;
    }
    add_size(layout.entries, 16, '\x80', 0, '\xde', '\xdf');
    for (lua_pushnil(lua_); next_entry(lua_, -2); lua_pop(lua_, 1)) {
      lua_pushvalue(lua_, -2);
      encode_top(depth);
      lua_pop(lua_, 1);
      encode_top(depth);
    }
  }

  lua_State* lua_;
  metered_buffer out_;
};

class reader {
 public:
  reader(lua_State* lua, std::string_view data) : lua_(lua), rest_(data) {}

  std::string_view rest() const { return rest_; }

  void push_next(int depth = 0) {
    luaL_checkstack(lua_, depth < max_nesting_depth ? 4 : INT_MAX / 2, "in function mp_decode_to_lua_type");
    charge_or_abort(lua_, 4);
    const auto tag = static_cast<unsigned char>(take(1)[0]);
    switch (tag) {
    case 0xc0:
      lua_pushnil(lua_);
      return;
    case 0xc2:
      lua_pushboolean(lua_, 0);
      return;
    case 0xc3:
      lua_pushboolean(lua_, 1);
      return;
    case 0xca:
      lua_pushnumber(lua_, std::bit_cast<float>(static_cast<std::uint32_t>(take_number(4))));
      return;
    case 0xcb:
      lua_pushnumber(lua_, std::bit_cast<double>(take_number(8)));
      return;
    case 0xcc:
    case 0xcd:
    case 0xce:
      push_integer(static_cast<std::int64_t>(take_number(1 << (tag - 0xcc))));
      return;
    case 0xd0:
      push_integer(static_cast<std::int8_t>(take_number(1)));
      return;
    case 0xd1:
      push_integer(static_cast<std::int16_t>(take_number(2)));
      return;
    case 0xd2:
      push_integer(static_cast<std::int32_t>(take_number(4)));
      return;
    case 0xcf:
    case 0xd3:
      push_integer(static_cast<std::int64_t>(take_number(8)));
      return;
    case 0xd9:
    case 0xda:
    case 0xdb:
      push_string(take_number(1 << (tag - 0xd9)));
      return;
    case 0xdc:
    case 0xdd:
      push_array(take_number(2 << (tag - 0xdc)), depth + 1);
      return;
    case 0xde:
    case 0xdf:
      push_map(take_number(2 << (tag - 0xde)), depth + 1);
      return;
    default:
      break;
    }
    if (tag < 0x80 || tag >= 0xe0)
      push_integer(static_cast<std::int8_t>(tag));
    else if (tag < 0x90)
      push_map(tag & 15, depth + 1);
    else if (tag < 0xa0)
      push_array(tag & 15, depth + 1);
    else if (tag < 0xc0)
      push_string(tag & 31);
    else
      luaL_error(lua_, "Bad data format in input.");
  }

 private:
  std::string_view take(std::uint64_t size) {
    if (size > rest_.size())
      luaL_error(lua_, "Missing bytes in input.");
    const auto taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  std::uint64_t take_number(int bytes) {
    std::uint64_t value = 0;
    for (const char c : take(static_cast<std::uint64_t>(bytes)))
      value = value << 8 | static_cast<unsigned char>(c);
    return value;
  }

  void push_integer(std::int64_t value) { lua_pushnumber(lua_, static_cast<double>(value)); }
  void push_string(std::uint64_t size) { push(lua_, take(size)); }
  void push_array(std::uint64_t size, int depth) {
    lua_newtable(lua_);
    for (std::uint64_t n = 1; n <= size; ++n) {
      lua_pushnumber(lua_, static_cast<double>(n));
      push_next(depth);
      lua_settable(lua_, -3);
    }
  }
  void push_map(std::uint64_t size, int depth) {
    lua_newtable(lua_);
    for (std::uint64_t n = 0; n < size; ++n) {
      push_next(depth);
      push_next(depth);
      lua_settable(lua_, -3);
    }
  }

  lua_State* lua_;
  std::string_view rest_;
};

int pack(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0)
    return luaL_argerror(lua, 0, "MessagePack pack needs input.");
  luaL_checkstack(lua, 1, "too many arguments");
  writer encoder(lua);
  for (int n = 1; n <= count; ++n) {
    lua_pushvalue(lua, n);
    encoder.encode_top();
    lua_pop(lua, 1);
  }
  encoder.push_result();
  return 1;
}

/// Decodes up to `limit` values. Returns the next offset (-1 at the end) followed by the values. If `limit`
/// and `offset` are both 0, returns all values and no offset.
int unpack_values(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  const auto data = to_view(lua, 1);
  const auto size = static_cast<int>(data.size());
  if (offset < 0 || limit < 0)
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                      static_cast<int>(offset), size);
  if (offset > size)
    return luaL_error(lua, "Start offset %d greater than input length %d.", static_cast<int>(offset), size);
  const bool wants_all = limit == 0 && offset == 0;
  lua_settop(lua, 1);
  reader values(lua, data.substr(static_cast<std::size_t>(offset)));
  int count = 0;
  for (; !values.rest().empty() && (wants_all || count < limit); ++count)
    values.push_next();
  if (wants_all)
    return count;
  lua_pushnumber(lua, values.rest().empty() ? -1 : size - static_cast<int>(values.rest().size()));
  lua_insert(lua, 2);
  return count + 1;
}

int unpack(lua_State* lua) { return unpack_values(lua, 0, 0); }
int unpack_one(lua_State* lua) { return unpack_values(lua, 1, luaL_optinteger(lua, 2, 0)); }
int unpack_limit(lua_State* lua) {
  return unpack_values(lua, luaL_checkinteger(lua, 2), luaL_optinteger(lua, 3, 0));
}

constexpr luaL_Reg functions[] = {{"pack", pack},
                                  {"unpack", unpack},
                                  {"unpack_one", unpack_one},
                                  {"unpack_limit", unpack_limit},
                                  {nullptr, nullptr}};

} // namespace message_pack

void open_message_pack(lua_State* lua) {
  luaL_register(lua, "cmsgpack", message_pack::functions);
  lua_pushliteral(lua, "cmsgpack");
  lua_setfield(lua, -2, "_NAME");
  lua_pushliteral(lua, "lua-cmsgpack 0.4.0");
  lua_setfield(lua, -2, "_VERSION");
  publish_library(lua, "cmsgpack");
}

} // namespace troupe::store::lua
