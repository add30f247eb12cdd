#include "testkit/check/history/edn.hpp"

#include "testkit/check/history/quoted.hpp"
#include "testkit/check/history/read.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::history {

namespace {

bool ends_word(char c) {
  return c == ' ' || c == '\t' || c == ',' || c == '"' || c == '[' || c == ']' || c == '{' || c == '}' ||
         c == '(' || c == ')';
}

/// Empty if `text` starts with a bracket or a string.
std::string_view first_word(std::string_view text) {
  return {text.begin(), std::find_if(text.begin(), text.end(), ends_word)};
}

/// Length of the leading string literal including quotes; 0 if it is unterminated.
std::size_t string_length(std::string_view text) {
  for (std::size_t n = 1; n < text.size(); ++n)
    if (text[n] == '"')
      return n + 1;
    else if (text[n] == '\\')
      ++n;
  return 0;
}

} // namespace

void edn_reader::refuse(const std::string& why) const { throw read_error(number_, why); }

std::string edn_reader::here() const { return rest_.empty() ? "the end of the line" : quote(rest_, 40); }

bool edn_reader::at(char c) {
  rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t,"), rest_.size()));
  return rest_.starts_with(c);
}

void edn_reader::expect(char c) {
  if (!at(c))
    refuse(fmt::format("found {}, expected {}", here(), c));
  rest_.remove_prefix(1);
}

void edn_reader::expect_end() {
  at(' ');
  if (!rest_.empty())
    refuse(fmt::format("{} after the end of the map", here()));
}

edn_value edn_reader::value() {
  if (at('"'))
    return {edn_value::kind::text, text()};
  const auto word = first_word(rest_);
  edn_value v{edn_value::kind::number, std::string(word)};
  if (word == "nil")
    v = {};
  else if (word.size() > 1 && word[0] == ':')
    v.type = edn_value::kind::keyword;
  else if (word.empty() || word.size() > 20 ||
           word.find_first_not_of("0123456789", word[0] == '-') != word.npos)
    refuse(fmt::format("{} is neither a string, a number, a keyword nor nil", here()));
  rest_.remove_prefix(word.size());
  return v;
}

std::string_view edn_reader::skip() {
  at(' ');
  const auto whole = rest_;
  for (int open = 0;;) {
    at(' ');
    auto size = std::max<std::size_t>(first_word(rest_).size(), 1);
    const char c = rest_.empty() ? '\0' : rest_.front();
    if (c == '"')
      size = string_length(rest_);
    if (rest_.empty() || size == 0)
      refuse("unterminated value");
    if (c == '[' || c == '{' || c == '(')
      ++open;
    else if (c == ']' || c == '}' || c == ')')
      --open;
    if (open < 0)
      refuse(fmt::format("found {}, expected a value", here()));
    rest_.remove_prefix(size);
    if (open == 0 && c != '#') // a tag is part of the value that follows
      return whole.substr(0, whole.size() - rest_.size());
  }
}

std::string edn_reader::text() {
  std::string out;
  for (rest_.remove_prefix(1);;) {
    const auto plain = std::min(rest_.find_first_of("\"\\"), rest_.size());
    out += rest_.substr(0, plain);
    rest_.remove_prefix(plain);
    if (rest_.size() < 2 && !rest_.starts_with('"'))
      refuse("unterminated string");
    if (rest_[0] == '"') {
      rest_.remove_prefix(1);
      return out;
    }
    out += escaped(rest_[1]);
    rest_.remove_prefix(2);
  }
}

char edn_reader::escaped(char c) const {
  switch (c) {
  case 'n':
    return '\n';
  case 't':
    return '\t';
  case 'r':
    return '\r';
  case '"':
  case '\\':
    return c;
  default:
    refuse(fmt::format("{} is not a supported escape sequence", quote(std::string{'\\', c})));
  }
}

} // namespace troupe::history
