#include "server/store/lua/json.hpp"
#include "server/store/lua/script_context.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

namespace troupe::store::lua {

namespace json_reading {

/// Error messages use lua-cjson's names for these tokens.
enum class token_kind {
  object_begin,
  object_end,
  array_begin,
  array_end,
  string,
  number,
  boolean,
  null,
  colon,
  comma,
  end
};
constexpr const char* token_names[] = {"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
                                       "T_STRING",    "T_NUMBER",  "T_BOOLEAN",   "T_NULL",
                                       "T_COLON",     "T_COMMA",   "T_END"};

struct token {
  json_reading::token_kind kind;
  std::size_t begin;
  double number = 0; ///< 0 or 1 for a boolean
};

bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// A recursive-descent parser. The input must be NUL-terminated.
class reader {
 public:
  reader(lua_State* lua, const char* text)
      : lua_(lua), settings_(current_script(lua).json), text_(text), memory_(lua) {}

  void parse_document() {
    push_value(next());
    if (const auto current_token = next("the end"); current_token.kind != token_kind::end)
      fail("the end", current_token);
  }

 private:
  [[noreturn]] void fail(const char* expected, const char* found, std::size_t pos) {
    luaL_error(lua_, "Expected %s but found %s at character %d", expected, found, static_cast<int>(pos + 1));
    std::terminate();
  }
  [[noreturn]] void fail(const char* expected, const token& found) {
    fail(expected, token_names[static_cast<std::size_t>(found.kind)], found.begin);
  }

  void push_value(const token& current_token) {
    switch (current_token.kind) {
    case token_kind::string:
      push(lua_, string_);
      break;
    case token_kind::number:
      lua_pushnumber(lua_, current_token.number);
      break;
    case token_kind::boolean:
      lua_pushboolean(lua_, current_token.number != 0);
      break;
    case token_kind::null:
      lua_pushlightuserdata(lua_, nullptr);
      break;
    case token_kind::object_begin:
      push_object();
      break;
    case token_kind::array_begin:
      push_array();
      break;
    default:
      fail("value", current_token);
    }
  }

  void enter_container() {
    if (++depth_ > std::min(settings_.decode_max_depth, max_nesting_depth) || !lua_checkstack(lua_, 3))
      luaL_error(lua_, "Found too many nested data structures (%d) at character %d", depth_,
                 static_cast<int>(pos_));
    lua_newtable(lua_);
  }

  void push_object() {
    enter_container();
    auto current_token = next("object key string");
    while (current_token.kind != token_kind::object_end) {
      if (current_token.kind != token_kind::string)
        fail("object key string", current_token);
      push(lua_, string_);
      if (current_token = next("colon"); current_token.kind != token_kind::colon)
        fail("colon", current_token);
      push_value(next());
      lua_rawset(lua_, -3);
      if (current_token = next("comma or object end"); current_token.kind == token_kind::object_end)
        break;
      if (current_token.kind != token_kind::comma)
        fail("comma or object end", current_token);
      if (current_token = next("object key string"); current_token.kind == token_kind::object_end)
        fail("object key string", current_token);
    }
    --depth_;
  }

  void push_array() {
    enter_container();
    auto current_token = next();
    for (int n = 1; current_token.kind != token_kind::array_end; ++n) {
      push_value(current_token);
      lua_rawseti(lua_, -2, n);
      if (current_token = next("comma or array end"); current_token.kind == token_kind::array_end)
        break;
      if (current_token.kind != token_kind::comma)
        fail("comma or array end", current_token);
      if (current_token = next(); current_token.kind == token_kind::array_end)
        fail("value", current_token);
    }
    --depth_;
  }

  /// @param expected  used in the error message if the token is invalid
  token next(const char* expected = "value") {
    const auto begin = pos_;
    while (text_[pos_] == ' ' || text_[pos_] == '\t' || text_[pos_] == '\n' || text_[pos_] == '\r')
      ++pos_;
    charge_or_abort(lua_, 1 + (pos_ - begin) / 4);
    expected_ = expected;
    const auto single = [&](json_reading::token_kind type) { return token{type, pos_++}; };
    switch (text_[pos_]) {
    case '{':
      return single(token_kind::object_begin);
    case '}':
      return single(token_kind::object_end);
    case '[':
      return single(token_kind::array_begin);
    case ']':
      return single(token_kind::array_end);
    case ':':
      return single(token_kind::colon);
    case ',':
      return single(token_kind::comma);
    case '\0':
      return {token_kind::end, pos_};
    case '"':
      return next_string();
    default:
      break;
    }
    if (text_[pos_] == '-' || is_digit(text_[pos_])) {
      if (settings_.decode_invalid_numbers == 0 && is_extended_number())
        fail(expected_, "invalid number", pos_);
      return next_number();
    }
    if (const auto current_token = next_literal())
      return *current_token;
    if (settings_.decode_invalid_numbers == 0 || !is_extended_number())
      fail(expected_, "invalid token", pos_);
    return next_number();
  }

  std::optional<token> next_literal() {
    constexpr struct {
      std::string_view word;
      json_reading::token_kind kind;
      double value;
    } literals[] = {
        {"true", token_kind::boolean, 1}, {"false", token_kind::boolean, 0}, {"null", token_kind::null, 0}};
    for (const auto& literal : literals)
      if (begins_with(literal.word)) {
        const auto begin = std::exchange(pos_, pos_ + literal.word.size());
        return token{literal.kind, begin, literal.value};
      }
    return {};
  }

  /// `word` is in lower case. A `case_mask` of 0x20 ignores the case of the input.
  bool begins_with(std::string_view word, char case_mask = 0) const {
    std::size_t n = 0;
    while (n < word.size() && (text_[pos_ + n] | case_mask) == word[n])
      ++n;
    return n == word.size();
  }

  /// Numbers that strict JSON forbids: +1, 0x1f, 01, inf, nan.
  bool is_extended_number() {
    const char* const digits = text_ + pos_ + (text_[pos_] == '-');
    if (text_[pos_] == '+')
      return true;
    if (*digits == '0')
      return (digits[1] | 0x20) == 'x' || is_digit(digits[1]);
    if (*digits <= '9')
      return false;
    const auto begin = std::exchange(pos_, static_cast<std::size_t>(digits - text_));
    const bool is_word = begins_with("inf", 0x20) || begins_with("nan", 0x20);
    pos_ = begin;
    return is_word;
  }

  token next_number() {
    char* end = nullptr;
    const double value = std::strtod(text_ + pos_, &end);
    if (end == text_ + pos_)
      fail(expected_, "invalid number", pos_);
    const auto begin = std::exchange(pos_, static_cast<std::size_t>(end - text_));
    charge_or_abort(lua_, (pos_ - begin) / 4);
    return {token_kind::number, begin, value};
  }

  token next_string() {
    const auto begin = pos_++;
    string_.clear();
    while (text_[pos_] != '"') {
      if (string_.size() == string_.capacity())
        charge_or_abort(lua_, byte_cost(string_.size()));
      if (text_[pos_] == '\0')
        fail(expected_, "unexpected end of string", pos_);
      if (text_[pos_] == '\\')
        read_escape();
      else
        string_ += text_[pos_++];
    }
    ++pos_;
    memory_.grow_to(lua_, string_.capacity());
    charge_or_abort(lua_, (pos_ - begin) / 4);
    return {token_kind::string, begin};
  }

  void read_escape() {
    constexpr std::string_view letters = "\"\\/bfnrt";
    constexpr std::string_view unescaped = "\"\\/\b\f\n\r\t";
    const char letter = text_[pos_ + 1];
    if (letter == 'u') {
      read_code_point();
      return;
    }
    const auto index = letter == 0 ? letters.npos : letters.find(letter);
    if (index == letters.npos)
      fail(expected_, "invalid escape code", pos_);
    string_ += unescaped[index];
    pos_ += 2;
  }

  /// Parses an escape such as `\u00e9`. Returns nothing if it is malformed.
  std::optional<unsigned> code_at(std::size_t pos) const {
    if (text_[pos] != '\\' || text_[pos + 1] != 'u')
      return {};
    unsigned code = 0;
    for (std::size_t n = pos + 2; n < pos + 6; ++n) {
      const char lower = static_cast<char>(text_[n] | 0x20);
      if (is_digit(text_[n]))
        code = code << 4 | static_cast<unsigned>(text_[n] - '0');
      else if (lower >= 'a' && lower <= 'f')
        code = code << 4 | static_cast<unsigned>(lower - 'a' + 10);
      else
        return {};
    }
    return code;
  }

  void read_code_point() {
    constexpr std::size_t size = 6;
    const auto first = code_at(pos_);
    auto next_pos = pos_ + size;
    auto code = first.value_or(0);
    bool is_valid = first.has_value();
    if (is_valid && (code & 0xf800) == 0xd800) { // a surrogate pair
      const auto second = code_at(next_pos);
      is_valid = (code & 0x400) == 0 && second && (*second & 0xfc00) == 0xdc00;
      code = 0x10000 + ((code & 0x3ff) << 10 | (second.value_or(0) & 0x3ff));
      next_pos += size;
    }
    if (!is_valid)
      fail(expected_, "invalid unicode escape code", pos_);
    add_utf8(code);
    pos_ = next_pos;
  }

  void add_utf8(unsigned code) {
    const auto add = [this](unsigned byte) { string_ += static_cast<char>(byte); };
    if (code < 0x80) {
      add(code);
      return;
    }
    const int continuation_bytes = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    constexpr unsigned lead_bytes[] = {0, 0xc0, 0xe0, 0xf0};
    add(lead_bytes[continuation_bytes] | code >> (6 * continuation_bytes));
    for (int n = continuation_bytes; n-- > 0;)
      add(0x80 | (code >> (6 * n) & 0x3f));
  }

  lua_State* lua_;
  const json_settings& settings_;
  const char* text_;
  memory_reservation memory_; ///< for `string_`
  std::size_t pos_ = 0;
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
  json_reading::reader(lua, text.data()).parse_document();
  return 1;
}

} // namespace troupe::store::lua
