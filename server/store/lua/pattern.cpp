#include "server/store/lua/pattern.hpp"

#include "server/store/lua/script_context.hpp"

#include <algorithm>
#include <exception>
#include <iterator>
#include <utility>

namespace troupe::store::lua {

namespace {

bool is_between(unsigned char c, char first, char last) { return c >= first && c <= last; }
bool is_lower(unsigned char c) { return is_between(c, 'a', 'z'); }
bool is_upper(unsigned char c) { return is_between(c, 'A', 'Z'); }
bool is_digit(unsigned char c) { return is_between(c, '0', '9'); }
bool is_letter(unsigned char c) { return is_lower(c) || is_upper(c); }

/// Whether a character is in a class such as %a. An upper-case name denotes the complement.
bool is_in_class(unsigned char c, unsigned char name) {
  bool matches = false;
  switch (name | 0x20) { // to lower case
  case 'a':
    matches = is_letter(c);
    break;
  case 'c':
    matches = c < 32 || c == 127;
    break;
  case 'd':
    matches = is_digit(c);
    break;
  case 'l':
    matches = is_lower(c);
    break;
  case 'p':
    matches = is_between(c, '!', '~') && !is_letter(c) && !is_digit(c);
    break;
  case 's':
    matches = c == ' ' || is_between(c, '\t', '\r');
    break;
  case 'u':
    matches = is_upper(c);
    break;
  case 'w':
    matches = is_letter(c) || is_digit(c);
    break;
  case 'x':
    matches = is_digit(c) || is_between(c, 'a', 'f') || is_between(c, 'A', 'F');
    break;
  case 'z':
    matches = c == 0;
    break;
  default:
    return name == c;
  }
  return matches == is_lower(name);
}

} // namespace

pattern_matcher::pattern_matcher(lua_State* lua, std::string_view text, std::string_view pattern)
    : lua_(lua), text_(text), pattern_(pattern.substr(0, pattern.find('\0'))) {
  charge_or_abort(lua, byte_cost(pattern_.size()));
}

bool pattern_matcher::matches_at(std::size_t begin) {
  begin_ = begin;
  capture_count_ = 0;
  end_ = match(begin, 0);
  charge_or_abort(lua_, std::exchange(pending_steps_, 0));
  return end_ != no_match;
}

void pattern_matcher::fail(const char* error) const {
  luaL_error(lua_, "%s", error);
  std::terminate();
}

void pattern_matcher::add_steps(std::size_t steps) {
  constexpr std::size_t charge_interval = 1000;
  pending_steps_ += steps;
  if (pending_steps_ >= charge_interval)
    charge_or_abort(lua_, std::exchange(pending_steps_, 0));
}

std::size_t pattern_matcher::match(std::size_t text_pos, std::size_t pattern_pos) {
  constexpr int max_depth = 2000;
  if (++depth_ > max_depth)
    fail("pattern too complex");
  const auto end = match_rest(text_pos, pattern_pos);
  --depth_;
  return end;
}

std::size_t pattern_matcher::match_rest(std::size_t text_pos, std::size_t pattern_pos) {
  for (;;) {
    add_steps(1);
    const char next = pattern_at(pattern_pos + 1);
    switch (pattern_at(pattern_pos)) {
    case '\0':
      return text_pos;
    case '(':
      return next == ')' ? begin_capture(text_pos, pattern_pos + 2, position_capture)
                         : begin_capture(text_pos, pattern_pos + 1, unfinished_capture);
    case ')':
      return end_capture(text_pos, pattern_pos + 1);
    case '$':
      if (next == '\0')
        return text_pos == text_.size() ? text_pos : no_match;
      break;
    case '%':
      if (next == 'b') {
        text_pos = match_balanced(text_pos, pattern_pos + 2);
        pattern_pos += 4;
      } else if (next == 'f') {
        if (pattern_at(pattern_pos + 2) != '[')
          fail("missing '[' after '%f' in pattern");
        const auto set = char_class_at(pattern_pos + 2);
        if (!is_frontier(text_pos, set))
          return no_match;
        pattern_pos = set.end;
      } else if (is_digit(static_cast<unsigned char>(next))) {
        text_pos = match_back_reference(text_pos, next);
        pattern_pos += 2;
      } else {
        break;
      }
      if (text_pos == no_match)
        return no_match;
      continue;
    default:
      break;
    }
    const auto element = char_class_at(pattern_pos);
    switch (pattern_at(element.end)) {
    case '*':
      return match_greedy(text_pos, element);
    case '+':
      return matches_char(text_pos, element) ? match_greedy(text_pos + 1, element) : no_match;
    case '-':
      return match_lazy(text_pos, element);
    case '?':
      if (matches_char(text_pos, element))
        if (const auto end = match(text_pos + 1, element.end + 1); end != no_match)
          return end;
      pattern_pos = element.end + 1;
      break;
    default:
      if (!matches_char(text_pos, element))
        return no_match;
      ++text_pos;
      pattern_pos = element.end;
    }
  }
}

std::size_t pattern_matcher::match_greedy(std::size_t text_pos, char_class element) {
  auto last = text_pos;
  while (matches_char(last, element))
    ++last;
  for (;; --last) {
    if (const auto end = match(last, element.end + 1); end != no_match)
      return end;
    if (last == text_pos)
      return no_match;
  }
}

std::size_t pattern_matcher::match_lazy(std::size_t text_pos, char_class element) {
  for (;; ++text_pos) {
    if (const auto end = match(text_pos, element.end + 1); end != no_match)
      return end;
    if (!matches_char(text_pos, element))
      return no_match;
  }
}

std::size_t pattern_matcher::begin_capture(std::size_t text_pos, std::size_t pattern_pos,
                                           std::ptrdiff_t kind) {
  if (capture_count_ == captures_.size())
    fail("too many captures");
  captures_[capture_count_++] = {text_pos, kind};
  const auto end = match(text_pos, pattern_pos);
  if (end == no_match)
    --capture_count_;
  return end;
}

std::size_t pattern_matcher::end_capture(std::size_t text_pos, std::size_t pattern_pos) {
  const auto opened = captures_.begin() + static_cast<std::ptrdiff_t>(capture_count_);
  const auto last = std::find_if(std::reverse_iterator(opened), captures_.rend(),
                                 [](auto& candidate) { return candidate.size == unfinished_capture; });
  if (last == captures_.rend())
    fail("invalid pattern capture");
  last->size = static_cast<std::ptrdiff_t>(text_pos - last->begin);
  const auto end = match(text_pos, pattern_pos);
  if (end == no_match)
    last->size = unfinished_capture;
  return end;
}

std::size_t pattern_matcher::match_balanced(std::size_t text_pos, std::size_t pattern_pos) {
  const char open = pattern_at(pattern_pos);
  const char close = pattern_at(pattern_pos + 1);
  if (open == 0 || close == 0)
    fail("unbalanced pattern");
  if (text_at(text_pos) != open)
    return no_match;
  std::size_t level = 1;
  for (auto pos = text_pos + 1; pos < text_.size(); ++pos) {
    add_steps(1);
    if (text_[pos] == close) {
      if (--level == 0)
        return pos + 1;
    } else if (text_[pos] == open) {
      ++level;
    }
  }
  return no_match;
}

std::size_t pattern_matcher::match_back_reference(std::size_t text_pos, char digit) {
  const auto index = static_cast<std::size_t>(digit - '1'); // %0 wraps around and is rejected
  if (index >= capture_count_ || captures_[index].size == unfinished_capture)
    fail("invalid capture index");
  if (captures_[index].size == position_capture)
    return no_match;
  const auto size = static_cast<std::size_t>(captures_[index].size);
  add_steps(1 + byte_cost(size));
  return text_.substr(text_pos).starts_with(text_.substr(captures_[index].begin, size)) ? text_pos + size
                                                                                        : no_match;
}

pattern_matcher::char_class pattern_matcher::char_class_at(std::size_t pattern_pos) {
  char_class element{pattern_pos, pattern_pos + 1};
  if (pattern_at(pattern_pos) == '%') {
    if (pattern_at(pattern_pos + 1) == 0)
      fail("malformed pattern (ends with '%')");
    ++element.end;
  } else if (pattern_at(pattern_pos) == '[') {
    if (pattern_at(element.end) == '^')
      ++element.end;
    do { // a leading `]` is a literal
      if (pattern_at(element.end) == 0)
        fail("malformed pattern (missing ']')");
      element.end += pattern_at(element.end) == '%' && pattern_at(element.end + 1) != 0 ? 2 : 1;
    } while (pattern_at(element.end) != ']');
    ++element.end;
    add_steps((element.end - pattern_pos) / 4);
  }
  return element;
}

bool pattern_matcher::matches_char(std::size_t text_pos, char_class element) {
  if (text_pos >= text_.size())
    return false;
  const auto c = static_cast<unsigned char>(text_[text_pos]);
  switch (pattern_at(element.begin)) {
  case '.':
    add_steps(1);
    return true;
  case '%':
    add_steps(1);
    return is_in_class(c, static_cast<unsigned char>(pattern_at(element.begin + 1)));
  case '[':
    add_steps(1 + (element.end - element.begin) / 4);
    return is_in_set(c, element);
  default:
    add_steps(1);
    return text_[text_pos] == pattern_[element.begin];
  }
}

bool pattern_matcher::is_in_set(unsigned char c, char_class element) const {
  const auto byte_at = [this](std::size_t pattern_pos) {
    return static_cast<unsigned char>(pattern_at(pattern_pos));
  };
  auto pattern_pos = element.begin + 1;
  const auto last = element.end - 1; // the closing bracket
  const bool on_match = pattern_at(pattern_pos) != '^';
  if (!on_match)
    ++pattern_pos;
  for (; pattern_pos < last; ++pattern_pos) {
    if (pattern_at(pattern_pos) == '%') {
      ++pattern_pos;
      if (is_in_class(c, byte_at(pattern_pos)))
        return on_match;
    } else if (pattern_at(pattern_pos + 1) == '-' && pattern_pos + 2 < last) {
      if (byte_at(pattern_pos) <= c && c <= byte_at(pattern_pos + 2))
        return on_match;
      pattern_pos += 2;
    } else if (byte_at(pattern_pos) == c) {
      return on_match;
    }
  }
  return !on_match;
}

bool pattern_matcher::is_frontier(std::size_t text_pos, char_class element) const {
  const char before = text_pos == 0 ? '\0' : text_[text_pos - 1];
  return !is_in_set(static_cast<unsigned char>(before), element) &&
         is_in_set(static_cast<unsigned char>(text_at(text_pos)), element);
}

int pattern_matcher::push_captures() {
  luaL_checkstack(lua_, static_cast<int>(capture_count_), "too many captures");
  for (std::size_t index = 0; index < capture_count_; ++index)
    push_capture(index);
  return static_cast<int>(capture_count_);
}

int pattern_matcher::push_captures_or_match() {
  if (capture_count_ > 0)
    return push_captures();
  push(lua_, matched_text());
  return 1;
}

void pattern_matcher::push_capture(std::size_t index) {
  if (index >= capture_count_) {
    if (index != 0)
      fail("invalid capture index");
    push(lua_, matched_text());
    return;
  }
  const auto& captured = captures_[index];
  if (captured.size == unfinished_capture)
    fail("unfinished capture");
  if (captured.size == position_capture)
    lua_pushnumber(lua_, static_cast<double>(captured.begin + 1));
  else
    push(lua_, text_.substr(captured.begin, static_cast<std::size_t>(captured.size)));
}

} // namespace troupe::store::lua
