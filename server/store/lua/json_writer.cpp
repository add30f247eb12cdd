#include "server/store/lua/json.hpp"
#include "server/store/lua/script_context.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <climits>
#include <cmath>
#include <utility>

namespace troupe::store::lua {

namespace json_writing {

/// The letter of the character's two-byte escape, such as `n`; 0 if it has none.
char short_escape(char c) {
  switch (c) {
  case '"':
  case '\\':
  case '/':
    return c;
  case '\b':
    return 'b';
  case '\f':
    return 'f';
  case '\n':
    return 'n';
  case '\r':
    return 'r';
  case '\t':
    return 't';
  default:
    return 0;
  }
}
bool is_control(char c) { return (c >= 0 && c < 32) || c == 127; }

class writer {
 public:
  explicit writer(lua_State* lua) : lua_(lua), settings_(current_script(lua).json), out_(lua) {}

  void push_result() const { out_.push(); }

  /// Encodes the value on top of the stack without popping it.
  void encode_top() {
    switch (lua_type(lua_, -1)) {
    case LUA_TSTRING:
      add_string(to_view(lua_, -1));
      return;
    case LUA_TNUMBER:
      add_number(lua_tonumber(lua_, -1));
      return;
    case LUA_TBOOLEAN:
      out_.add(lua_toboolean(lua_, -1) ? "true" : "false");
      return;
    case LUA_TNIL:
      out_.add("null");
      return;
    case LUA_TTABLE:
      add_table();
      return;
    case LUA_TLIGHTUSERDATA:
      if (!lua_touserdata(lua_, -1)) {
        out_.add("null");
        return;
      }
      break;
    default:
      break;
    }
    fail("type not supported");
  }

 private:
  void fail(const char* reason) {
    luaL_error(lua_, "Cannot serialise %s: %s", luaL_typename(lua_, -1), reason);
  }

  void add_string(std::string_view text) {
    out_.add('"');
    std::size_t done = 0;
    for (std::size_t n = 0; n < text.size(); ++n) {
      const char escape = short_escape(text[n]);
      if (!escape && !is_control(text[n]))
        continue;
      out_.add(text.substr(done, n - done));
      done = n + 1;
      if (escape) {
        out_.add('\\');
        out_.add(escape);
      } else {
        out_.add(fmt::format("\\u{:04x}", text[n]));
      }
    }
    out_.add(text.substr(done));
    out_.add('"');
  }

  void add_number(double value) {
    if (std::isfinite(value)) {
      out_.add(fmt::format("{:.{}g}", value, settings_.precision));
      return;
    }
    if (settings_.encode_invalid_numbers == 0)
      fail("must not be NaN or Inf");
    if (settings_.encode_invalid_numbers == 2)
      out_.add("null");
    else
      out_.add(std::isnan(value) ? "nan" : value > 0 ? "inf" : "-inf");
  }

  /// The highest index if all keys are positive integers; 0 if the table must be encoded as an object.
  int array_size() {
    double max_index = 0;
    double elements = 0;
    for (lua_pushnil(lua_); next_entry(lua_, -2); lua_pop(lua_, 1)) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      if (key < 1 || std::floor(key) != key || key > INT_MAX) {
        lua_pop(lua_, 2);
        return 0;
      }
      max_index = std::max(max_index, key);
      ++elements;
    }
    if (settings_.sparse_ratio > 0 && max_index > elements * settings_.sparse_ratio &&
        max_index > settings_.sparse_safe) {
      if (!settings_.converts_sparse_arrays)
        fail("excessively sparse array");
      return 0;
    }
    return static_cast<int>(max_index);
  }

  void add_table() {
    if (++depth_ > std::min(settings_.encode_max_depth, max_nesting_depth) || !lua_checkstack(lua_, 3))
      luaL_error(lua_, "Cannot serialise, excessive nesting (%d)", depth_);
    if (const int size = array_size())
      add_array(size);
    else
      add_object();
    --depth_;
  }

  void add_array(int size) {
    out_.add('[');
    for (int n = 1; n <= size; ++n) {
      if (n > 1)
        out_.add(',');
      lua_rawgeti(lua_, -1, n);
      encode_top();
      lua_pop(lua_, 1);
    }
    out_.add(']');
  }

  void add_object() {
    out_.add('{');
    bool is_first = true;
    for (lua_pushnil(lua_); next_entry(lua_, -2); lua_pop(lua_, 1)) {
      if (!std::exchange(is_first, false))
        out_.add(',');
      add_key();
      out_.add(':');
      encode_top();
    }
    out_.add('}');
  }

  /// Encodes the key at stack index -2.
  void add_key() {
    lua_pushvalue(lua_, -2);
    if (lua_type(lua_, -1) == LUA_TNUMBER) {
      out_.add('"');
      add_number(lua_tonumber(lua_, -1));
      out_.add('"');
    } else if (lua_type(lua_, -1) == LUA_TSTRING) {
      add_string(to_view(lua_, -1));
    } else {
      fail("table key must be a number or string");
    }
    lua_pop(lua_, 1);
  }

  lua_State* lua_;
  const json_settings& settings_;
  metered_buffer out_;
  int depth_ = 0;
};

} // namespace json_writing

int encode_json(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  json_writing::writer encoder(lua);
  encoder.encode_top();
  encoder.push_result();
  return 1;
}

} // namespace troupe::store::lua
