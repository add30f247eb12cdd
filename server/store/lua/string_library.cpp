// The `string` library. Functions that could run for long are replaced with ones that can be interrupted.

#include "server/store/lua/pattern.hpp"
#include "server/store/lua/script_context.hpp"

#include <algorithm>
#include <cstring>
#include <string>

namespace troupe::store::lua {

namespace strings {

/// Converts the optional `init` argument (1-based, or from the end if negative) to an offset.
std::size_t start_offset(lua_State* lua, int argument, std::size_t size) {
  const auto init = luaL_optinteger(lua, argument, 1);
  if (init > 0)
    return std::min(static_cast<std::size_t>(init) - 1, size);
  const auto from_end = 0 - static_cast<std::size_t>(init);
  return init == 0 || from_end > size ? 0 : size - from_end;
}

std::size_t find_plain(lua_State* lua, std::string_view text, std::string_view needle, std::size_t begin) {
  if (needle.empty())
    return begin;
  for (auto pos = begin; needle.size() <= text.size() - pos; ++pos) {
    const auto* const found = static_cast<const char*>(
        std::memchr(text.data() + pos, needle[0], text.size() - pos - needle.size() + 1));
    const auto next = found ? static_cast<std::size_t>(found - text.data()) : text.size();
    charge_or_abort(lua, 1 + byte_cost(next - pos + (found ? needle.size() : 0)));
    if (!found)
      break;
    if (text.substr(next).starts_with(needle))
      return next;
    pos = next;
  }
  return text.npos;
}

/// Removes a leading `^`, and returns whether there was one.
bool strip_anchor(std::string_view& pattern) {
  const bool has_anchor = pattern.starts_with('^');
  pattern.remove_prefix(has_anchor);
  return has_anchor;
}

int find_or_match(lua_State* lua, bool is_find) {
  const auto text = to_view(lua, 1);
  auto pattern = to_view(lua, 2);
  auto pos = start_offset(lua, 3, text.size());
  const auto is_plain = [&] {
    charge_or_abort(lua, pattern.size() / 2);
    return lua_toboolean(lua, 4) ||
           pattern.substr(0, pattern.find('\0')).find_first_of("^$*+?.([%-") == pattern.npos;
  };
  if (is_find && is_plain()) {
    pos = find_plain(lua, text, pattern, pos);
    if (pos == text.npos) {
      lua_pushnil(lua);
      return 1;
    }
    lua_pushnumber(lua, static_cast<double>(pos + 1));
    lua_pushnumber(lua, static_cast<double>(pos + pattern.size()));
    return 2;
  }
  const bool has_anchor = strip_anchor(pattern);
  pattern_matcher matcher(lua, text, pattern);
  do {
    if (!matcher.matches_at(pos))
      continue;
    if (!is_find)
      return matcher.push_captures_or_match();
    lua_pushnumber(lua, static_cast<double>(pos + 1));
    lua_pushnumber(lua, static_cast<double>(matcher.end()));
    return 2 + matcher.push_captures();
  } while (pos++ < text.size() && !has_anchor);
  lua_pushnil(lua);
  return 1;
}

int find(lua_State* lua) { return find_or_match(lua, true); }
int match(lua_State* lua) { return find_or_match(lua, false); }

/// The gmatch iterator. Upvalues: the text, the pattern and the next offset.
int next_match(lua_State* lua) {
  const auto text = to_view(lua, lua_upvalueindex(1));
  pattern_matcher matcher(lua, text, to_view(lua, lua_upvalueindex(2)));
  for (auto pos = static_cast<std::size_t>(lua_tonumber(lua, lua_upvalueindex(3))); pos <= text.size(); ++pos)
    if (matcher.matches_at(pos)) {
      const auto next = matcher.end() + (matcher.end() == pos); // advance past an empty match
      lua_pushnumber(lua, static_cast<double>(next));
      lua_replace(lua, lua_upvalueindex(3));
      return matcher.push_captures_or_match();
    }
  return 0;
}

int gmatch(lua_State* lua) {
  to_view(lua, 1);
  to_view(lua, 2);
  lua_settop(lua, 2);
  lua_pushnumber(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

/// Builds the result of string.gsub.
class substitution {
 public:
  substitution(lua_State* lua, pattern_matcher& matcher) : lua_(lua), matcher_(matcher), result_(lua) {}

  void add(std::string_view text) { result_.add(text); }
  void push_result() const { result_.push(); }

  /// Appends the replacement for the last match, as given by gsub's third argument.
  void add_replacement() {
    const int type = lua_type(lua_, 3);
    if (type == LUA_TNUMBER || type == LUA_TSTRING) {
      add_template(to_view(lua_, 3));
      return;
    }
    if (type == LUA_TTABLE) {
      matcher_.push_capture(0);
      lua_gettable(lua_, 3);
    } else {
      lua_pushvalue(lua_, 3);
      lua_call(lua_, matcher_.push_captures_or_match(), 1);
    }
    if (!lua_toboolean(lua_, -1))
      add(matcher_.matched_text());
    else if (lua_isstring(lua_, -1))
      add(to_view(lua_, -1));
    else
      luaL_error(lua_, "invalid replacement value (a %s)", luaL_typename(lua_, -1));
    lua_pop(lua_, 1);
  }

 private:
  /// Expands %1 to %9 to the captures, and %0 to the whole match.
  void add_template(std::string_view text) {
    for (std::size_t n = 0; n < text.size(); ++n) {
      if (text[n] != '%') {
        add(text.substr(n, 1));
        continue;
      }
      const char next = ++n < text.size() ? text[n] : '\0';
      if (next == '0') {
        add(matcher_.matched_text());
      } else if (next > '0' && next <= '9') {
        matcher_.push_capture(static_cast<std::size_t>(next - '1'));
        add(to_view(lua_, -1));
        lua_pop(lua_, 1);
      } else {
        add({&next, 1});
      }
    }
  }

  lua_State* lua_;
  pattern_matcher& matcher_;
  metered_buffer result_;
};

int gsub(lua_State* lua) {
  const auto text = to_view(lua, 1);
  auto pattern = to_view(lua, 2);
  const int type = lua_type(lua, 3);
  const int max_replacements = luaL_optint(lua, 4, static_cast<int>(text.size()) + 1);
  const bool has_anchor = strip_anchor(pattern);
  luaL_argcheck(lua,
                type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE, 3,
                "string/function/table expected");
  pattern_matcher matcher(lua, text, pattern);
  substitution result(lua, matcher);
  std::size_t pos = 0;
  int count = 0;
  while (count < max_replacements) {
    const bool is_match = matcher.matches_at(pos);
    const auto end = matcher.end();
    if (is_match) {
      ++count;
      result.add_replacement();
    }
    if (is_match && end > pos) {
      pos = end;
    } else if (pos < text.size()) {
      result.add(text.substr(pos++, 1));
    } else {
      break;
    }
    if (has_anchor)
      break;
  }
  result.add(text.substr(pos));
  result.push_result();
  lua_pushnumber(lua, count);
  return 2;
}

int rep(lua_State* lua) {
  const auto text = to_view(lua, 1);
  const auto requested = luaL_checkinteger(lua, 2);
  const auto count = requested > 0 && !text.empty() ? static_cast<std::size_t>(requested) : 0;
  const auto size = count > 0 && text.size() > SIZE_MAX / count ? SIZE_MAX : count * text.size();
  metered_buffer result(lua);
  result.reserve(size);
  result.add(text.substr(0, size));
  while (result.size() < size)
    result.add(result.view().substr(0, size - result.size()));
  result.push();
  return 1;
}

/// Returns a changed copy of the argument. Lua's own functions build their result in pieces, and that garbage
/// would count against the memory limit.
template <class Change>
int transform(lua_State* lua, Change change) {
  metered_buffer result(lua);
  result.add(to_view(lua, 1));
  change(result.bytes());
  result.push();
  return 1;
}

/// Changes the case of the letters from `First` to `Last`.
template <char First, char Last>
int flip_case(lua_State* lua) {
  return transform(lua, [](std::span<char> text) {
    for (char& c : text)
      c = c >= First && c <= Last ? static_cast<char>(c ^ 0x20) : c;
  });
}

int reverse(lua_State* lua) {
  return transform(lua, [](std::span<char> text) { std::reverse(text.begin(), text.end()); });
}

/// Charged per output byte, because formatting a number with hundreds of digits is slow.
int format(lua_State* lua) {
  constexpr std::uint64_t steps_per_byte = 4;
  const int results = call_wrapped(lua);
  charge_or_abort(lua, steps_per_byte * lua_objlen(lua, -1));
  return results;
}

constexpr luaL_Reg functions[] = {{"find", find},
                                  {"match", match},
                                  {"gmatch", gmatch},
                                  {"gfind", gmatch},
                                  {"gsub", gsub},
                                  {"rep", rep},
                                  {"reverse", reverse},
                                  {"lower", flip_case<'A', 'Z'>},
                                  {"upper", flip_case<'a', 'z'>},
                                  {nullptr, nullptr}};

} // namespace strings

void open_strings(lua_State* lua) {
  open_standard_library(lua, luaopen_string);
  luaL_register(lua, nullptr, strings::functions);
  wrap(lua, "format", strings::format);
  publish_library(lua, LUA_STRLIBNAME);
  lua_pushliteral(lua, "");
  lua_getmetatable(lua, -1);
  lua_getglobal(lua, LUA_STRLIBNAME);
  hide_metatable(lua);
  lua_pop(lua, 2);
}

} // namespace troupe::store::lua
