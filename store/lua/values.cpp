#include "store/lua/values.hpp"

#include "store/lua/running.hpp"
#include "store/portable_numbers.hpp"

#include <fmt/format.h>

#include <cstdint>

namespace troupe::kv::script {

namespace {

/// A verbatim string starts with a three-letter format and a colon.
constexpr std::size_t format_size = 3;

/// Converts a reply to Lua values, recursively.
class answer_reader {
 public:
  answer_reader(lua_State* lua, std::string_view answer, int protocol)
      : lua_(lua), rest_(answer), is_plain_(protocol < 3) {}

  void push_next() {
    const auto piece = next_piece(rest_);
    luaL_checkstack(lua_, 6, "reply is nested too deeply");
    if (!piece || piece->is_null()) {
      is_plain_ ? lua_pushboolean(lua_, 0) : lua_pushnil(lua_);
      return;
    }
    switch (piece->kind) {
    case '+':
      push_line(lua_, "ok", piece->text);
      break;
    case '-':
      push_line(lua_, "err", piece->text);
      break;
    case ':':
      lua_pushnumber(lua_, static_cast<double>(piece->count));
      break;
    case '#':
      push_boolean(piece->count != 0);
      break;
    case ',':
      push_double(piece->text);
      break;
    case '=':
      push_verbatim(piece->text);
      break;
    case '*':
      push_array(piece->elements());
      break;
    case '&':
      is_plain_ ? push_array(piece->elements()) : push_pairs(piece->elements() / 2);
      break;
    case '@':
      is_plain_ ? push_pairs(piece->elements() / 2) : push_map(piece->elements() / 2);
      break;
    case '%':
      is_plain_ ? push_array(piece->elements()) : push_map(piece->elements() / 2);
      break;
    case '~':
      is_plain_ ? push_array(piece->elements()) : push_set(piece->elements());
      break;
    default:
      push(lua_, piece->text);
      break;
    }
  }

 private:
  void push_boolean(bool b) { is_plain_ ? lua_pushnumber(lua_, b) : lua_pushboolean(lua_, b); }

  void push_double(std::string_view text) {
    push(lua_, text);
    if (is_plain_)
      return;
    const double n = lua_tonumber(lua_, -1);
    lua_pop(lua_, 1);
    lua_createtable(lua_, 0, 1);
    lua_pushnumber(lua_, n);
    lua_setfield(lua_, -2, "double");
  }

  void push_verbatim(std::string_view text) {
    const auto bytes = text.substr(std::min(text.size(), format_size + 1));
    if (is_plain_) {
      push(lua_, bytes);
      return;
    }
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, 2);
    push(lua_, text.substr(0, format_size));
    lua_setfield(lua_, -2, "format");
    push(lua_, bytes);
    lua_setfield(lua_, -2, "string");
    lua_setfield(lua_, -2, "verbatim_string");
  }

  void push_array(std::size_t size) {
    lua_createtable(lua_, static_cast<int>(size), 0);
    for (std::size_t n = 1; n <= size; ++n) {
      push_next();
      lua_rawseti(lua_, -2, static_cast<int>(n));
    }
  }

  void push_pairs(std::size_t size) {
    lua_createtable(lua_, static_cast<int>(size), 0);
    for (std::size_t n = 1; n <= size; ++n) {
      push_array(2);
      lua_rawseti(lua_, -2, static_cast<int>(n));
    }
  }

  void push_map(std::size_t size) {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, static_cast<int>(size));
    for (std::size_t n = 0; n < size; ++n) {
      push_next();
      push_next();
      lua_rawset(lua_, -3);
    }
    lua_setfield(lua_, -2, "map");
  }

  void push_set(std::size_t size) {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, static_cast<int>(size));
    for (std::size_t n = 0; n < size; ++n) {
      push_next();
      lua_pushboolean(lua_, 1);
      lua_rawset(lua_, -3);
    }
    lua_setfield(lua_, -2, "set");
  }

  lua_State* lua_;
  std::string_view rest_;
  bool is_plain_;
};

/// Converts Lua values to a reply, recursively.
class value_writer {
 public:
  value_writer(lua_State* lua, reply& out)
      : lua_(lua), out_(out), has_booleans_(current(lua).protocol == 3) {}

  void add_top() {
    constexpr std::uint64_t steps = 40;
    const auto begin = out_.offered_bytes();
    if (level_ > most_levels || !lua_checkstack(lua_, 4)) {
      out_.error("ERR reached lua stack limit");
      return;
    }
    switch (lua_type(lua_, -1)) {
    case LUA_TSTRING:
      out_.text(to_view(lua_, -1));
      break;
    case LUA_TNUMBER:
      out_.integer(to_int64(lua_tonumber(lua_, -1)));
      break;
    case LUA_TBOOLEAN:
      add_boolean(lua_toboolean(lua_, -1) != 0);
      break;
    case LUA_TTABLE:
      ++level_;
      add_table();
      --level_;
      break;
    default:
      out_.null();
      break;
    }
    spend(lua_, steps + (out_.offered_bytes() - begin) / 8);
  }

 private:
  void add_boolean(bool b) {
    if (has_booleans_)
      out_.boolean(b);
    else if (b)
      out_.integer(1);
    else
      out_.null();
  }

  /// Pushes a field of the table on top of the stack, if the field has this type.
  bool push_field(const char* name, int type) {
    lua_pushstring(lua_, name);
    lua_rawget(lua_, -2);
    if (lua_type(lua_, -1) == type)
      return true;
    lua_pop(lua_, 1);
    return false;
  }

  /// A special field selects the reply type. Any other table becomes an array.
  void add_table() {
    if (push_field("err", LUA_TSTRING))
      out_.error(to_view(lua_, -1));
    else if (push_field("ok", LUA_TSTRING))
      add_line('+', to_view(lua_, -1));
    else if (push_field("double", LUA_TNUMBER))
      out_.number(lua_tonumber(lua_, -1));
    else if (push_field("map", LUA_TTABLE))
      add_map();
    else if (push_field("set", LUA_TTABLE))
      add_set();
    else if (push_field("big_number", LUA_TSTRING))
      add_line('(', to_view(lua_, -1));
    else if (push_field("verbatim_string", LUA_TTABLE)) {
      if (!add_verbatim()) {
        lua_pop(lua_, 1);
        add_array();
        return;
      }
    } else {
      add_array();
      return;
    }
    lua_pop(lua_, 1);
  }

  void add_line(char kind, std::string_view line) {
    std::string whole(1, kind);
    for (const char c : line)
      whole += c == '\r' || c == '\n' ? ' ' : c;
    out_.add(whole += "\r\n");
  }

  bool add_verbatim() {
    if (!push_field("string", LUA_TSTRING))
      return false;
    lua_insert(lua_, -2);
    if (!push_field("format", LUA_TSTRING)) {
      lua_remove(lua_, -2);
      return false;
    }
    const auto bytes = to_view(lua_, -3);
    std::string format(to_view(lua_, -1));
    format.resize(format_size, ' ');
    out_.add(fmt::format("={}\r\n{}:", format_size + 1 + bytes.size(), format));
    out_.add(bytes);
    out_.add("\r\n");
    lua_pop(lua_, 2);
    return true;
  }

  std::size_t count_entries() {
    std::size_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2); lua_pop(lua_, 1))
      ++count;
    return count;
  }

  void add_map() {
    out_.map(count_entries());
    for (lua_pushnil(lua_); lua_next(lua_, -2); lua_pop(lua_, 1)) {
      lua_pushvalue(lua_, -2);
      add_top();
      lua_pop(lua_, 1);
      add_top();
    }
  }

  void add_set() {
    out_.set(count_entries());
    for (lua_pushnil(lua_); lua_next(lua_, -2);) {
      lua_pop(lua_, 1);
      add_top();
    }
  }

  /// The array ends at the first nil, as in Redis.
  void add_array() {
    int size = 0;
    for (bool is_there = true; is_there; lua_pop(lua_, 1)) {
      lua_rawgeti(lua_, -1, size + 1);
      is_there = !lua_isnil(lua_, -1);
      size += is_there;
    }
    spend(lua_, static_cast<std::uint64_t>(size) + 1);
    out_.array(static_cast<std::size_t>(size));
    for (int n = 1; n <= size; ++n) {
      lua_rawgeti(lua_, -1, n);
      add_top();
      lua_pop(lua_, 1);
    }
  }

  lua_State* lua_;
  reply& out_;
  bool has_booleans_;
  int level_ = 0;
};

} // namespace

void push_line(lua_State* lua, const char* field, std::string_view line) {
  lua_createtable(lua, 0, 1);
  push(lua, line);
  lua_setfield(lua, -2, field);
}

void push_answer(lua_State* lua, std::string_view answer, int protocol) {
  answer_reader(lua, answer, protocol).push_next();
}

void add_value(lua_State* lua, int index, reply& out) {
  lua_pushvalue(lua, index);
  value_writer(lua, out).add_top();
  lua_pop(lua, 1);
}

std::string describe(lua_State* lua, int index) {
  switch (lua_type(lua, index)) {
  case LUA_TSTRING:
    return std::string(to_view(lua, index));
  case LUA_TNIL:
    return "nil";
  case LUA_TBOOLEAN:
    return lua_toboolean(lua, index) ? "true" : "false";
  case LUA_TNUMBER: {
    lua_pushvalue(lua, index); // which becomes a string
    std::string text(to_view(lua, -1));
    lua_pop(lua, 1);
    return text;
  }
  default:
    break;
  }
  const auto* const address = lua_topointer(lua, index);
  return address ? fmt::format("{}: 0x7f00{:08x}", luaL_typename(lua, index), arena::place_of(address))
                 : fmt::format("{}: (nil)", luaL_typename(lua, index));
}

} // namespace troupe::kv::script
