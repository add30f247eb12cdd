#include "store/lua/pattern.hpp"

#include "store/lua/running.hpp"

#include <algorithm>
#include <exception>
#include <iterator>
#include <utility>

namespace troupe::kv::script {

namespace {

bool is_between(unsigned char c, char first, char last) { return c >= first && c <= last; }
bool is_lower(unsigned char c) { return is_between(c, 'a', 'z'); }
bool is_upper(unsigned char c) { return is_between(c, 'A', 'Z'); }
bool is_digit(unsigned char c) { return is_between(c, '0', '9'); }
bool is_letter(unsigned char c) { return is_lower(c) || is_upper(c); }

/// Whether a character is in a class such as %a. An upper-case name denotes the complement.
bool is_in_class(unsigned char c, unsigned char name) {
  bool is_in = false;
  switch (name | 0x20) { // to lower case
  case 'a':
    is_in = is_letter(c);
    break;
  case 'c':
    is_in = c < 32 || c == 127;
    break;
  case 'd':
    is_in = is_digit(c);
    break;
  case 'l':
    is_in = is_lower(c);
    break;
  case 'p':
    is_in = is_between(c, '!', '~') && !is_letter(c) && !is_digit(c);
    break;
  case 's':
    is_in = c == ' ' || is_between(c, '\t', '\r');
    break;
  case 'u':
    is_in = is_upper(c);
    break;
  case 'w':
    is_in = is_letter(c) || is_digit(c);
    break;
  case 'x':
    is_in = is_digit(c) || is_between(c, 'a', 'f') || is_between(c, 'A', 'F');
    break;
  case 'z':
    is_in = c == 0;
    break;
  default:
    return name == c;
  }
  return is_in == is_lower(name);
}

} // namespace

pattern_matcher::pattern_matcher(lua_State* lua, std::string_view text, std::string_view pattern)
    : lua_(lua), text_(text), pattern_(pattern.substr(0, pattern.find('\0'))) {}

bool pattern_matcher::matches_at(std::size_t begin) {
  begin_ = begin;
  captured_ = 0;
  end_ = match(begin, 0);
  return end_ != nowhere;
}

void pattern_matcher::fail(const char* problem) const {
  luaL_error(lua_, "%s", problem);
  std::terminate();
}

void pattern_matcher::count(std::size_t steps) {
  constexpr std::size_t many = 1000;
  steps_ += steps;
  if (steps_ >= many)
    spend(lua_, std::exchange(steps_, 0));
}

std::size_t pattern_matcher::match(std::size_t s, std::size_t p) {
  constexpr int most_depth = 2000;
  if (++depth_ > most_depth)
    fail("pattern too complex");
  const auto end = match_rest(s, p);
  --depth_;
  return end;
}

std::size_t pattern_matcher::match_rest(std::size_t s, std::size_t p) {
  for (;;) {
    count(1);
    const char next = pattern_at(p + 1);
    switch (pattern_at(p)) {
    case '\0':
      return s;
    case '(':
      return next == ')' ? begin_capture(s, p + 2, is_position) : begin_capture(s, p + 1, is_open);
    case ')':
      return end_capture(s, p + 1);
    case '$':
      if (next == '\0')
        return s == text_.size() ? s : nowhere;
      break;
    case '%':
      if (next == 'b') {
        s = skip_balanced(s, p + 2);
        p += 4;
      } else if (next == 'f') {
        if (pattern_at(p + 2) != '[')
          fail("missing '[' after '%f' in pattern");
        const auto set = item_at(p + 2);
        if (!is_frontier(s, set))
          return nowhere;
        p = set.end;
      } else if (is_digit(static_cast<unsigned char>(next))) {
        s = skip_capture(s, next);
        p += 2;
      } else {
        break;
      }
      if (s == nowhere)
        return nowhere;
      continue;
    default:
      break;
    }
    const auto i = item_at(p);
    switch (pattern_at(i.end)) {
    case '*':
      return match_most(s, i);
    case '+':
      return is_one(s, i) ? match_most(s + 1, i) : nowhere;
    case '-':
      return match_least(s, i);
    case '?':
      if (is_one(s, i))
        if (const auto end = match(s + 1, i.end + 1); end != nowhere)
          return end;
      p = i.end + 1;
      break;
    default:
      if (!is_one(s, i))
        return nowhere;
      ++s;
      p = i.end;
    }
  }
}

std::size_t pattern_matcher::match_most(std::size_t s, item i) {
  auto last = s;
  while (is_one(last, i))
    ++last;
  for (;; --last) {
    if (const auto end = match(last, i.end + 1); end != nowhere)
      return end;
    if (last == s)
      return nowhere;
  }
}

std::size_t pattern_matcher::match_least(std::size_t s, item i) {
  for (;; ++s) {
    if (const auto end = match(s, i.end + 1); end != nowhere)
      return end;
    if (!is_one(s, i))
      return nowhere;
  }
}

std::size_t pattern_matcher::begin_capture(std::size_t s, std::size_t p, std::ptrdiff_t kind) {
  if (captured_ == captures_.size())
    fail("too many captures");
  captures_[captured_++] = {s, kind};
  const auto end = match(s, p);
  if (end == nowhere)
    --captured_;
  return end;
}

std::size_t pattern_matcher::end_capture(std::size_t s, std::size_t p) {
  const auto opened = captures_.begin() + static_cast<std::ptrdiff_t>(captured_);
  const auto last = std::find_if(std::reverse_iterator(opened), captures_.rend(),
                                 [](auto& c) { return c.size == is_open; });
  if (last == captures_.rend())
    fail("invalid pattern capture");
  last->size = static_cast<std::ptrdiff_t>(s - last->begin);
  const auto end = match(s, p);
  if (end == nowhere)
    last->size = is_open;
  return end;
}

std::size_t pattern_matcher::skip_balanced(std::size_t s, std::size_t p) {
  const char open = pattern_at(p);
  const char close = pattern_at(p + 1);
  if (open == 0 || close == 0)
    fail("unbalanced pattern");
  if (text_at(s) != open)
    return nowhere;
  std::size_t level = 1;
  for (auto at = s + 1; at < text_.size(); ++at) {
    count(1);
    if (text_[at] == close) {
      if (--level == 0)
        return at + 1;
    } else if (text_[at] == open) {
      ++level;
    }
  }
  return nowhere;
}

std::size_t pattern_matcher::skip_capture(std::size_t s, char digit) {
  const auto n = static_cast<std::size_t>(digit - '1'); // %0 wraps around and is rejected
  if (n >= captured_ || captures_[n].size == is_open)
    fail("invalid capture index");
  if (captures_[n].size == is_position)
    return nowhere;
  const auto size = static_cast<std::size_t>(captures_[n].size);
  count(1 + meter::for_bytes(size));
  return text_.substr(s).starts_with(text_.substr(captures_[n].begin, size)) ? s + size : nowhere;
}

pattern_matcher::item pattern_matcher::item_at(std::size_t p) {
  item i{p, p + 1};
  if (pattern_at(p) == '%') {
    if (pattern_at(p + 1) == 0)
      fail("malformed pattern (ends with '%')");
    ++i.end;
  } else if (pattern_at(p) == '[') {
    if (pattern_at(i.end) == '^')
      ++i.end;
    do { // a leading `]` is a literal
      if (pattern_at(i.end) == 0)
        fail("malformed pattern (missing ']')");
      i.end += pattern_at(i.end) == '%' && pattern_at(i.end + 1) != 0 ? 2 : 1;
    } while (pattern_at(i.end) != ']');
    ++i.end;
    count((i.end - p) / 4);
  }
  return i;
}

bool pattern_matcher::is_one(std::size_t s, item i) {
  if (s >= text_.size())
    return false;
  const auto c = static_cast<unsigned char>(text_[s]);
  switch (pattern_at(i.begin)) {
  case '.':
    count(1);
    return true;
  case '%':
    count(1);
    return is_in_class(c, static_cast<unsigned char>(pattern_at(i.begin + 1)));
  case '[':
    count(1 + (i.end - i.begin) / 4);
    return is_in_set(c, i);
  default:
    count(1);
    return text_[s] == pattern_[i.begin];
  }
}

bool pattern_matcher::is_in_set(unsigned char c, item i) const {
  const auto byte_at = [this](std::size_t p) { return static_cast<unsigned char>(pattern_at(p)); };
  auto p = i.begin + 1;
  const auto last = i.end - 1; // the closing bracket
  const bool wanted = pattern_at(p) != '^';
  if (!wanted)
    ++p;
  for (; p < last; ++p) {
    if (pattern_at(p) == '%') {
      ++p;
      if (is_in_class(c, byte_at(p)))
        return wanted;
    } else if (pattern_at(p + 1) == '-' && p + 2 < last) {
      if (byte_at(p) <= c && c <= byte_at(p + 2))
        return wanted;
      p += 2;
    } else if (byte_at(p) == c) {
      return wanted;
    }
  }
  return !wanted;
}

bool pattern_matcher::is_frontier(std::size_t s, item i) const {
  const char before = s == 0 ? '\0' : text_[s - 1];
  return !is_in_set(static_cast<unsigned char>(before), i) &&
         is_in_set(static_cast<unsigned char>(text_at(s)), i);
}

int pattern_matcher::push_captures() {
  luaL_checkstack(lua_, static_cast<int>(captured_), "too many captures");
  for (std::size_t n = 0; n < captured_; ++n)
    push_capture(n);
  return static_cast<int>(captured_);
}

int pattern_matcher::push_captures_or_whole() {
  if (captured_ > 0)
    return push_captures();
  push(lua_, whole());
  return 1;
}

void pattern_matcher::push_capture(std::size_t n) {
  if (n >= captured_) {
    if (n != 0)
      fail("invalid capture index");
    push(lua_, whole());
    return;
  }
  const auto& c = captures_[n];
  if (c.size == is_open)
    fail("unfinished capture");
  if (c.size == is_position)
    lua_pushnumber(lua_, static_cast<double>(c.begin + 1));
  else
    push(lua_, text_.substr(c.begin, static_cast<std::size_t>(c.size)));
}

} // namespace troupe::kv::script
