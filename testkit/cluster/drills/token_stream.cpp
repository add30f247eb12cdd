#include "testkit/cluster/drills/token_stream.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

namespace troupe::testkit::drills {

namespace {

constexpr duration max_duration = std::chrono::hours(1);

struct time_unit {
  std::string_view name;
  duration length;
};
constexpr std::array<time_unit, 4> time_units{{{"us", std::chrono::microseconds(1)},
                                               {"ms", std::chrono::milliseconds(1)},
                                               {"s", std::chrono::seconds(1)},
                                               {"min", std::chrono::minutes(1)}}};

bool is_word_char(char ch) {
  return (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') || (ch >= '0' && ch <= '9') || ch == '_' ||
         ch == '-';
}

bool is_digit(char ch) { return ch >= '0' && ch <= '9'; }

std::optional<std::uint64_t> to_number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || stop != text.data() + text.size())
    return std::nullopt;
  return value;
}

/// Explains the first character, which begins no token.
std::string describe_unexpected(std::string_view rest) {
  const auto is_ascii = [](char ch) { return static_cast<unsigned char>(ch) < 0x80; };
  if (!is_ascii(rest.front()))
    return fmt::format("unexpected {}: outside straight double quotes and comments, a drill has only ASCII",
                       quote({rest.begin(), std::ranges::find_if(rest, is_ascii)}));
  const bool is_fraction = rest.size() > 1 && rest[0] == '.' && is_digit(rest[1]);
  return fmt::format("unexpected character {}: {}", quote(rest.substr(0, 1)),
                     is_fraction ? "a drill has only whole numbers, such as 1500 ms for 1.5 s"
                                 : "a drill has words, whole numbers, and other text in double quotes");
}

} // namespace

void throw_error(const source_position& where, const std::string& what) {
  throw parse_error(fmt::format("{}:{}: {}", where.file_name, where.line, what));
}

token_stream::token_stream(std::string_view line, source_position where) : where_(std::move(where)) {
  constexpr std::string_view space = " \t\r,";
  constexpr std::string_view punctuation = ":=[]";
  while (!line.empty() && line.front() != '#') {
    const char ch = line.front();
    std::size_t length = 1;
    if (space.find(ch) != space.npos) {
      line.remove_prefix(1);
      continue;
    }
    if (ch == '"') {
      const auto end = line.find('"', 1);
      if (end == line.npos)
        throw_error(fmt::format("unterminated string {}", quote(line.substr(1))));
      tokens_.push_back({std::string(line.substr(1, end - 1)), true});
      line.remove_prefix(end + 1);
      continue;
    }
    if (is_word_char(ch))
      length =
          static_cast<std::size_t>(std::find_if_not(line.begin(), line.end(), is_word_char) - line.begin());
    else if (line.starts_with(".."))
      length = 2;
    else if (punctuation.find(ch) == punctuation.npos)
      throw_error(describe_unexpected(line));
    tokens_.push_back({std::string(line.substr(0, length)), false});
    line.remove_prefix(length);
  }
}

bool token_stream::next_is(std::string_view word) const {
  return !done() && !tokens_[next_].is_quoted && tokens_[next_].text == word;
}

bool token_stream::accept(std::string_view word) {
  if (!next_is(word))
    return false;
  ++next_;
  return true;
}

void token_stream::require(std::string_view word) {
  if (accept(word))
    return;
  if (done())
    throw_error(fmt::format("{} is missing at the end of the line", quote(word)));
  throw_error(fmt::format("expected {}, got {}", quote(word), quote(tokens_[next_].text)));
}

void token_stream::finish() const {
  if (!done())
    throw_error(fmt::format("unexpected trailing token {}", quote(tokens_[next_].text)));
}

const token_stream::token& token_stream::take(std::string_view what) {
  if (done())
    throw_error(fmt::format("{} is missing at the end of the line", what));
  return tokens_[next_++];
}

std::string token_stream::text(std::string_view what) { return take(what).text; }

std::string token_stream::word(std::string_view what) {
  const auto& current = take(what);
  if (current.is_quoted || !is_word_char(current.text.front()))
    throw_error(fmt::format("expected {}, got {}", what, quote(current.text)));
  return current.text;
}

bool token_stream::next_is_number() const {
  return !done() && !tokens_[next_].is_quoted && is_digit(tokens_[next_].text.front());
}

std::uint64_t token_stream::number(std::string_view what, std::uint64_t min, std::uint64_t max) {
  const auto& current = take(what);
  const auto value = current.is_quoted ? std::nullopt : to_number(current.text);
  if (!value || *value < min || *value > max)
    throw_error(
        fmt::format("{} must be an integer from {} to {}, not {}", what, min, max, quote(current.text)));
  return *value;
}

duration token_stream::time(std::string_view what) {
  const auto& current = take(what);
  const auto digits = static_cast<std::size_t>(
      std::find_if_not(current.text.begin(), current.text.end(), is_digit) - current.text.begin());
  const auto count =
      current.is_quoted ? std::nullopt : to_number(std::string_view(current.text).substr(0, digits));
  const auto unit = digits < current.text.size() ? current.text.substr(digits)
                    : done()                     ? ""
                                                 : tokens_[next_++].text;
  const auto known = std::find_if(time_units.begin(), time_units.end(),
                                  [&unit](const time_unit& candidate) { return candidate.name == unit; });
  if (!count || known == time_units.end() ||
      *count > static_cast<std::uint64_t>(max_duration / known->length))
    throw_error(
        fmt::format("{} must be a number and unit up to an hour, such as 20 us, 500 ms, 2 s or 1 min", what));
  return static_cast<duration::rep>(*count) * known->length;
}

} // namespace troupe::testkit::drills
