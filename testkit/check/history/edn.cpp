#include "testkit/check/history/edn.hpp"

#include "protocol/quote.hpp"
#include "testkit/check/history/read.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::history {

namespace {

bool is_delimiter(char c) { return std::string_view(" \t\r\n,;\"[]{}()").find(c) != std::string_view::npos; }

/// Empty if `text` starts with a bracket or a string.
std::string_view first_token(std::string_view text) {
  return {text.begin(), std::find_if(text.begin(), text.end(), is_delimiter)};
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

void edn_reader::reject(const std::string& reason) const { throw read_error(line_number_, reason); }

std::string edn_reader::error_context() const {
  return rest_.empty() ? "the end of the line" : quote(rest_.substr(0, rest_.find('\n')), 40);
}

void edn_reader::advance(std::size_t bytes) {
  const auto passed = rest_.substr(0, bytes);
  line_number_ += static_cast<std::size_t>(std::ranges::count(passed, '\n'));
  rest_.remove_prefix(passed.size());
}

bool edn_reader::at_end() {
  for (;;) {
    advance(rest_.find_first_not_of(" \t\r\n,"));
    if (!rest_.starts_with(';'))
      return rest_.empty();
    advance(rest_.find('\n'));
  }
}

bool edn_reader::at(char expected) { return !at_end() && rest_.front() == expected; }

std::optional<char> edn_reader::open_sequence() {
  if (!at('[') && !at('('))
    return std::nullopt;
  const char closer = at('[') ? ']' : ')';
  advance(1);
  return closer;
}

void edn_reader::skip_tag() {
  if (at('#') && !rest_.starts_with("#_")) // which would discard the next value
    advance(first_token(rest_).size());
}

void edn_reader::expect(char expected) {
  if (!at(expected))
    reject(fmt::format("found {}, expected {}", error_context(), expected));
  rest_.remove_prefix(1);
}

void edn_reader::expect_end() {
  if (!at_end())
    reject(fmt::format("{} after the end of the map", error_context()));
}

edn_value edn_reader::value() {
  if (at('"'))
    return {edn_value::kind::text, text()};
  const auto token = first_token(rest_);
  edn_value result{edn_value::kind::number, std::string(token)};
  if (token == "nil")
    result = {};
  else if (token.size() > 1 && token[0] == ':')
    result.type = edn_value::kind::keyword;
  else if (token.empty() || token.size() > 20 ||
           token.find_first_not_of("0123456789", token[0] == '-') != token.npos)
    reject(fmt::format("{} is neither a string, a number, a keyword nor nil", error_context()));
  rest_.remove_prefix(token.size());
  return result;
}

std::string_view edn_reader::skip() {
  at_end();
  const auto whole = rest_;
  for (int depth = 0;;) {
    at_end();
    auto size = std::max<std::size_t>(first_token(rest_).size(), 1);
    const char c = rest_.empty() ? '\0' : rest_.front();
    if (c == '"')
      size = string_length(rest_);
    if (rest_.empty() || size == 0)
      reject("unterminated value");
    if (c == '[' || c == '{' || c == '(')
      ++depth;
    else if (c == ']' || c == '}' || c == ')')
      --depth;
    if (depth < 0)
      reject(fmt::format("found {}, expected a value", error_context()));
    const bool is_tag = c == '#' && !rest_.starts_with("##"); // ##Inf is a number
    advance(size);
    if (depth == 0 && !is_tag) // a tag is part of the value that follows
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
      reject("unterminated string");
    if (rest_[0] == '"') {
      rest_.remove_prefix(1);
      return out;
    }
    out += unescape(rest_[1]);
    rest_.remove_prefix(2);
  }
}

char edn_reader::unescape(char escape) const {
  switch (escape) {
  case 'n':
    return '\n';
  case 't':
    return '\t';
  case 'r':
    return '\r';
  case '"':
  case '\\':
    return escape;
  default:
    reject(fmt::format("{} is not a supported escape sequence", quote(std::string{'\\', escape})));
  }
}

} // namespace troupe::history
