#include "server/store/lua/values.hpp"

#include "server/store/lua/script_context.hpp"
#include "server/store/text/portable_numbers.hpp"

#include <fmt/format.h>

#include <cstdint>

namespace troupe::store::lua {

namespace {

/// A verbatim string starts with a three-letter format and a colon.
constexpr std::size_t format_size = 3;

/// Converts a reply to Lua values, recursively.
class reply_to_lua {
 public:
  reply_to_lua(lua_State* lua, std::string_view encoded_reply, int protocol)
      : lua_(lua), rest_(encoded_reply), is_resp2_(protocol < 3) {}

  void push_next() {
    charge_or_abort(lua_, 1);
    const auto token = next_token(rest_);
    luaL_checkstack(lua_, 6, "reply is nested too deeply");
    if (!token || token->is_null()) {
      is_resp2_ ? lua_pushboolean(lua_, 0) : lua_pushnil(lua_);
      return;
    }
    switch (token->kind) {
    case '+':
      push_status_table(lua_, "ok", token->text);
      break;
    case '-':
      push_status_table(lua_, "err", token->text);
      break;
    case ':':
      lua_pushnumber(lua_, static_cast<double>(token->count));
      break;
    case '#':
      push_boolean(token->count != 0);
      break;
    case ',':
      push_double(token->text);
      break;
    case '=':
      push_verbatim(token->text);
      break;
    case '*':
      push_array(token->elements());
      break;
    case '&':
      is_resp2_ ? push_array(token->elements()) : push_pairs(token->elements() / 2);
      break;
    case '@':
      is_resp2_ ? push_pairs(token->elements() / 2) : push_map(token->elements() / 2);
      break;
    case '%':
      is_resp2_ ? push_array(token->elements()) : push_map(token->elements() / 2);
      break;
    case '~':
      is_resp2_ ? push_array(token->elements()) : push_set(token->elements());
      break;
    default:
      push(lua_, token->text);
      break;
    }
  }

 private:
  void push_boolean(bool value) { is_resp2_ ? lua_pushnumber(lua_, value) : lua_pushboolean(lua_, value); }

  void push_double(std::string_view text) {
    push(lua_, text);
    if (is_resp2_)
      return;
    const double value = lua_tonumber(lua_, -1);
    lua_pop(lua_, 1);
    lua_createtable(lua_, 0, 1);
    lua_pushnumber(lua_, value);
    lua_setfield(lua_, -2, "double");
  }

  void push_verbatim(std::string_view text) {
    const auto bytes = text.substr(std::min(text.size(), format_size + 1));
    if (is_resp2_) {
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
  bool is_resp2_;
};

/// Converts Lua values to a reply, recursively.
class lua_to_reply {
 public:
  lua_to_reply(lua_State* lua, reply& out)
      : lua_(lua), out_(out), is_resp3_(current_script(lua).protocol == 3), begin_(out.bytes().size()),
        memory_(lua) {}

  void encode_top() {
    constexpr std::uint64_t steps = 10;
    if (out_.is_full())
      return; // tables that share elements can describe a reply of exponential size
    charge_or_abort(lua_, steps);
    if (depth_ > max_nesting_depth || !lua_checkstack(lua_, 4)) {
      out_.error("ERR reached lua stack limit");
      return;
    }
    switch (lua_type(lua_, -1)) {
    case LUA_TSTRING:
      out_.bulk(to_view(lua_, -1));
      break;
    case LUA_TNUMBER:
      out_.integer(to_int64(lua_tonumber(lua_, -1)));
      break;
    case LUA_TBOOLEAN:
      add_boolean(lua_toboolean(lua_, -1) != 0);
      break;
    case LUA_TTABLE:
      ++depth_;
      add_table();
      --depth_;
      break;
    default:
      out_.null();
      break;
    }
    memory_.grow_to(lua_, out_.bytes().size() - begin_);
  }

 private:
  void add_boolean(bool value) {
    if (is_resp3_)
      out_.boolean(value);
    else if (value)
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
    std::string encoded(1, kind);
    for (const char c : line)
      encoded += c == '\r' || c == '\n' ? ' ' : c;
    out_.append_raw(encoded += "\r\n");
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
    std::string format(to_view(lua_, -1).substr(0, format_size));
    format.resize(format_size, ' ');
    out_.append_raw(fmt::format("={}\r\n{}:", format_size + 1 + bytes.size(), format));
    out_.append_raw(bytes);
    out_.append_raw("\r\n");
    lua_pop(lua_, 2);
    return true;
  }

  std::size_t count_entries() {
    std::size_t count = 0;
    for (lua_pushnil(lua_); next_entry(lua_, -2); lua_pop(lua_, 1))
      ++count;
    return count;
  }

  void add_map() {
    out_.map(count_entries());
    for (lua_pushnil(lua_); next_entry(lua_, -2); lua_pop(lua_, 1)) {
      lua_pushvalue(lua_, -2);
      encode_top();
      lua_pop(lua_, 1);
      encode_top();
    }
  }

  void add_set() {
    out_.set(count_entries());
    for (lua_pushnil(lua_); next_entry(lua_, -2);) {
      lua_pop(lua_, 1);
      encode_top();
    }
  }

  /// The array ends at the first nil, as in Redis.
  void add_array() {
    int size = 0;
    for (bool is_present = true; is_present; lua_pop(lua_, 1)) {
      charge_or_abort(lua_, 1);
      lua_rawgeti(lua_, -1, size + 1);
      is_present = !lua_isnil(lua_, -1);
      size += is_present;
    }
    out_.array(static_cast<std::size_t>(size));
    for (int n = 1; n <= size && !out_.is_full(); ++n) {
      lua_rawgeti(lua_, -1, n);
      encode_top();
      lua_pop(lua_, 1);
    }
  }

  lua_State* lua_;
  reply& out_;
  bool is_resp3_;
  std::size_t begin_; ///< the offset of this reply in `out_`
  memory_reservation memory_;
  int depth_ = 0;
};

} // namespace

void push_status_table(lua_State* lua, const char* field, std::string_view line) {
  lua_createtable(lua, 0, 1);
  push(lua, line);
  lua_setfield(lua, -2, field);
}

void push_reply(lua_State* lua, std::string_view encoded_reply, int protocol) {
  reply_to_lua(lua, encoded_reply, protocol).push_next();
}

void append_as_reply(lua_State* lua, int index, reply& out) {
  lua_pushvalue(lua, index);
  lua_to_reply(lua, out).encode_top();
  lua_pop(lua, 1);
}

std::string to_display_string(lua_State* lua, int index) {
  switch (lua_type(lua, index)) {
  case LUA_TSTRING:
    return std::string(to_view(lua, index));
  case LUA_TNIL:
    return "nil";
  case LUA_TBOOLEAN:
    return lua_toboolean(lua, index) ? "true" : "false";
  case LUA_TNUMBER: {
    lua_pushvalue(lua, index); // a copy, because to_view() converts it in place
    std::string text(to_view(lua, -1));
    lua_pop(lua, 1);
    return text;
  }
  default:
    break;
  }
  return fmt::format("{}: {}", luaL_typename(lua, index), lua_topointer(lua, index));
}

} // namespace troupe::store::lua
