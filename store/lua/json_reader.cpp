#include "store/lua/json.hpp"
#include "store/lua/running.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

namespace troupe::kv::script {

namespace json_reading {

/// Error messages use lua-cjson's names for these tokens.
enum class kind {
  object_begin,
  object_end,
  array_begin,
  array_end,
  text,
  number,
  boolean,
  null,
  colon,
  comma,
  end
};
constexpr const char* names[] = {"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
                                 "T_STRING",    "T_NUMBER",  "T_BOOLEAN",   "T_NULL",
                                 "T_COLON",     "T_COMMA",   "T_END"};

struct token {
  json_reading::kind kind;
  std::size_t begin;
  double number = 0; ///< 0 or 1 for a boolean
};

bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// A recursive-descent parser. The input must be NUL-terminated.
class reader {
 public:
  reader(lua_State* lua, const char* text) : lua_(lua), settings_(current(lua).json), text_(text) {}

  void push_whole() {
    push_value(next());
    if (const auto t = next("the end"); t.kind != kind::end)
      fail("the end", t);
  }

 private:
  [[noreturn]] void fail(const char* expected, const char* found, std::size_t at) {
    luaL_error(lua_, "Expected %s but found %s at character %d", expected, found, static_cast<int>(at + 1));
    std::terminate();
  }
  [[noreturn]] void fail(const char* expected, const token& found) {
    fail(expected, names[static_cast<std::size_t>(found.kind)], found.begin);
  }

  void push_value(const token& t) {
    switch (t.kind) {
    case kind::text:
      push(lua_, string_);
      break;
    case kind::number:
      lua_pushnumber(lua_, t.number);
      break;
    case kind::boolean:
      lua_pushboolean(lua_, t.number != 0);
      break;
    case kind::null:
      lua_pushlightuserdata(lua_, nullptr);
      break;
    case kind::object_begin:
      push_object();
      break;
    case kind::array_begin:
      push_array();
      break;
    default:
      fail("value", t);
    }
  }

  void go_down() {
    if (++depth_ > std::min(settings_.most_read_depth, most_levels) || !lua_checkstack(lua_, 3))
      luaL_error(lua_, "Found too many nested data structures (%d) at character %d", depth_,
                 static_cast<int>(at_));
    lua_newtable(lua_);
  }

  void push_object() {
    go_down();
    auto t = next("object key string");
    while (t.kind != kind::object_end) {
      if (t.kind != kind::text)
        fail("object key string", t);
      push(lua_, string_);
      if (t = next("colon"); t.kind != kind::colon)
        fail("colon", t);
      push_value(next());
      lua_rawset(lua_, -3);
      if (t = next("comma or object end"); t.kind == kind::object_end)
        break;
      if (t.kind != kind::comma)
        fail("comma or object end", t);
      if (t = next("object key string"); t.kind == kind::object_end)
        fail("object key string", t);
    }
    --depth_;
  }

  void push_array() {
    go_down();
    auto t = next();
    for (int n = 1; t.kind != kind::array_end; ++n) {
      push_value(t);
      lua_rawseti(lua_, -2, n);
      if (t = next("comma or array end"); t.kind == kind::array_end)
        break;
      if (t.kind != kind::comma)
        fail("comma or array end", t);
      if (t = next(); t.kind == kind::array_end)
        fail("value", t);
    }
    --depth_;
  }

  /// @param expected  used in the error message if the token is invalid
  token next(const char* expected = "value") {
    const auto begin = at_;
    while (text_[at_] == ' ' || text_[at_] == '\t' || text_[at_] == '\n' || text_[at_] == '\r')
      ++at_;
    spend(lua_, 1 + (at_ - begin) / 4);
    expected_ = expected;
    const auto single = [&](json_reading::kind k) { return token{k, at_++}; };
    switch (text_[at_]) {
    case '{':
      return single(kind::object_begin);
    case '}':
      return single(kind::object_end);
    case '[':
      return single(kind::array_begin);
    case ']':
      return single(kind::array_end);
    case ':':
      return single(kind::colon);
    case ',':
      return single(kind::comma);
    case '\0':
      return {kind::end, at_};
    case '"':
      return next_string();
    default:
      break;
    }
    if (text_[at_] == '-' || is_digit(text_[at_])) {
      if (settings_.read_invalid_numbers == 0 && is_extended_number())
        fail(expected_, "invalid number", at_);
      return next_number();
    }
    if (const auto t = next_word())
      return *t;
    if (settings_.read_invalid_numbers == 0 || !is_extended_number())
      fail(expected_, "invalid token", at_);
    return next_number();
  }

  std::optional<token> next_word() {
    constexpr struct {
      std::string_view word;
      json_reading::kind kind;
      double value;
    } words[] = {{"true", kind::boolean, 1}, {"false", kind::boolean, 0}, {"null", kind::null, 0}};
    for (const auto& w : words)
      if (begins_with(w.word)) {
        const auto begin = std::exchange(at_, at_ + w.word.size());
        return token{w.kind, begin, w.value};
      }
    return {};
  }

  /// `word` is in lower case. A `case_mask` of 0x20 ignores the case of the input.
  bool begins_with(std::string_view word, char any_case = 0) const {
    std::size_t n = 0;
    while (n < word.size() && (text_[at_ + n] | any_case) == word[n])
      ++n;
    return n == word.size();
  }

  /// Numbers that strict JSON forbids: +1, 0x1f, 01, inf, nan.
  bool is_extended_number() {
    const char* const c = text_ + at_ + (text_[at_] == '-');
    if (text_[at_] == '+')
      return true;
    if (*c == '0')
      return (c[1] | 0x20) == 'x' || is_digit(c[1]);
    if (*c <= '9')
      return false;
    const auto begin = std::exchange(at_, static_cast<std::size_t>(c - text_));
    const bool is_word = begins_with("inf", 0x20) || begins_with("nan", 0x20);
    at_ = begin;
    return is_word;
  }

  token next_number() {
    char* end = nullptr;
    const double n = std::strtod(text_ + at_, &end);
    if (end == text_ + at_)
      fail(expected_, "invalid number", at_);
    const auto begin = std::exchange(at_, static_cast<std::size_t>(end - text_));
    spend(lua_, (at_ - begin) / 4);
    return {kind::number, begin, n};
  }

  token next_string() {
    const auto begin = at_++;
    string_.clear();
    while (text_[at_] != '"') {
      if (text_[at_] == '\0')
        fail(expected_, "unexpected end of string", at_);
      if (text_[at_] == '\\')
        read_escape();
      else
        string_ += text_[at_++];
    }
    ++at_;
    spend(lua_, (at_ - begin) / 4);
    return {kind::text, begin};
  }

  void read_escape() {
    constexpr std::string_view letters = "\"\\/bfnrt";
    constexpr std::string_view meanings = "\"\\/\b\f\n\r\t";
    const char letter = text_[at_ + 1];
    if (letter == 'u') {
      read_code_point();
      return;
    }
    const auto n = letter == 0 ? letters.npos : letters.find(letter);
    if (n == letters.npos)
      fail(expected_, "invalid escape code", at_);
    string_ += meanings[n];
    at_ += 2;
  }

  /// Parses an escape such as `\u00e9`. Returns nothing if it is malformed.
  std::optional<unsigned> code_at(std::size_t at) const {
    if (text_[at] != '\\' || text_[at + 1] != 'u')
      return {};
    unsigned code = 0;
    for (std::size_t n = at + 2; n < at + 6; ++n) {
      const char small = static_cast<char>(text_[n] | 0x20);
      if (is_digit(text_[n]))
        code = code << 4 | static_cast<unsigned>(text_[n] - '0');
      else if (small >= 'a' && small <= 'f')
        code = code << 4 | static_cast<unsigned>(small - 'a' + 10);
      else
        return {};
    }
    return code;
  }

  void read_code_point() {
    constexpr std::size_t size = 6;
    const auto first = code_at(at_);
    auto next_at = at_ + size;
    auto code = first.value_or(0);
    bool is_valid = first.has_value();
    if (is_valid && (code & 0xf800) == 0xd800) { // a surrogate pair
      const auto second = code_at(next_at);
      is_valid = (code & 0x400) == 0 && second && (*second & 0xfc00) == 0xdc00;
      code = 0x10000 + ((code & 0x3ff) << 10 | (second.value_or(0) & 0x3ff));
      next_at += size;
    }
    if (!is_valid)
      fail(expected_, "invalid unicode escape code", at_);
    add_utf8(code);
    at_ = next_at;
  }

  void add_utf8(unsigned code) {
    const auto add = [this](unsigned byte) { string_ += static_cast<char>(byte); };
    if (code < 0x80) {
      add(code);
      return;
    }
    const int more = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    constexpr unsigned marks[] = {0, 0xc0, 0xe0, 0xf0};
    add(marks[more] | code >> (6 * more));
    for (int n = more; n-- > 0;)
      add(0x80 | (code >> (6 * n) & 0x3f));
  }

  lua_State* lua_;
  const json_settings& settings_;
  const char* text_;
  std::size_t at_ = 0;
  std::string string_; ///< the value of the last string token
  const char* expected_ = "";
  int depth_ = 0;
};

} // namespace json_reading

int decode_json(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  const auto text = to_view(lua, 1);
  if (text.size() >= 2 && (text[0] == 0 || text[1] == 0))
    return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
  json_reading::reader(lua, text.data()).push_whole();
  return 1;
}

} // namespace troupe::kv::script
