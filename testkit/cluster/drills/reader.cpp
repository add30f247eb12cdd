#include "testkit/cluster/drills/parser.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include <fmt/format.h>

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

reader::reader(std::string_view line, source_position where, std::size_t replicas, replica_id leader)
    : where_(std::move(where)), replicas_(replicas), leader_(leader) {
  constexpr std::string_view space = " \t\r,";
  constexpr std::string_view punctuation = ":=[]";
  while (!line.empty() && line.front() != '#') {
    const char ch = line.front();
    std::size_t length = 1;
    if (space.contains(ch)) {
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
      length = static_cast<std::size_t>(std::ranges::find_if_not(line, is_word_char) - line.begin());
    else if (line.starts_with(".."))
      length = 2;
    else if (!punctuation.contains(ch))
      throw_error(describe_unexpected(line));
    tokens_.push_back({std::string(line.substr(0, length)), false});
    line.remove_prefix(length);
  }
}

bool reader::next_is(std::string_view word) const {
  return !done() && !tokens_[next_].is_quoted && tokens_[next_].text == word;
}

bool reader::accept(std::string_view word) {
  if (!next_is(word))
    return false;
  ++next_;
  return true;
}

reader& reader::require(std::string_view word) {
  if (accept(word))
    return *this;
  if (done())
    throw_error(fmt::format("{} is missing at the end of the line", quote(word)));
  throw_error(fmt::format("expected {}, got {}", quote(word), quote(tokens_[next_].text)));
}

void reader::finish() const {
  if (!done())
    throw_error(fmt::format("unexpected trailing token {}", quote(tokens_[next_].text)));
}

const reader::token& reader::take(std::string_view what) {
  if (done())
    throw_error(fmt::format("{} is missing at the end of the line", what));
  return tokens_[next_++];
}

std::string reader::text(std::string_view what) { return take(what).text; }

std::string reader::word(std::string_view what) {
  const auto& current = take(what);
  if (current.is_quoted || !is_word_char(current.text.front()))
    throw_error(fmt::format("expected {}, got {}", what, quote(current.text)));
  return current.text;
}

bool reader::next_is_number() const {
  return !done() && !tokens_[next_].is_quoted && is_digit(tokens_[next_].text.front());
}

std::uint64_t reader::number(std::string_view what, std::uint64_t min, std::uint64_t max) {
  const auto& current = take(what);
  const auto value = current.is_quoted ? std::nullopt : to_number(current.text);
  if (!value || *value < min || *value > max)
    throw_error(
        fmt::format("{} must be an integer from {} to {}, not {}", what, min, max, quote(current.text)));
  return *value;
}

duration reader::time(std::string_view what) {
  const auto& current = take(what);
  const auto digits =
      static_cast<std::size_t>(std::ranges::find_if_not(current.text, is_digit) - current.text.begin());
  const auto count =
      current.is_quoted ? std::nullopt : to_number(std::string_view(current.text).substr(0, digits));
  const auto unit = digits < current.text.size() ? current.text.substr(digits)
                    : done()                     ? ""
                                                 : tokens_[next_++].text;
  const auto known = std::ranges::find(time_units, unit, &time_unit::name);
  if (!count || known == time_units.end() ||
      *count > static_cast<std::uint64_t>(max_duration / known->length))
    throw_error(
        fmt::format("{} must be a number and unit up to an hour, such as 20 us, 500 ms, 2 s or 1 min", what));
  return static_cast<duration::rep>(*count) * known->length;
}

std::size_t reader::one_of(const std::vector<std::string_view>& names, std::string_view what) {
  const auto name = word(what);
  const auto found = std::ranges::find(names, name);
  if (found == names.end())
    throw_error(fmt::format("unknown {} {}; expected one of: {}", what, quote(name), fmt::join(names, ", ")));
  return static_cast<std::size_t>(found - names.begin());
}

// ---- shared operands

replica_id reader::replica() {
  if (accept("leader")) {
    has_read_leader_ = true;
    return leader_;
  }
  const auto value = number("a replica number", 0, UINT64_MAX);
  if (value < 1 || value > replicas_) {
    const auto remedy = fmt::format(R"(. To add it later, begin with "start {} replicas" and "voters 1..{}")",
                                    value, replicas_);
    throw_error(fmt::format("there is no replica {}: they are numbered from 1 to {}{}", value, replicas_,
                            value > 0 && value <= max_replicas ? remedy : ""));
  }
  return {static_cast<std::uint16_t>(value - 1)};
}

void reader::read_round_limit() {
  max_rounds_ = number("a number of rounds", 1, UINT64_MAX);
  if (!accept("round"))
    require("rounds");
  require("of");
}

std::vector<replica_id> reader::replicas() {
  if (accept("all"))
    return all_replicas();
  std::set<replica_id> found;
  do {
    const auto first = replica();
    const auto last = accept("..") ? replica() : first;
    if (first != last && (first == no_replica || last == no_replica))
      throw_error("a range cannot begin or end with the leader");
    if (last < first)
      throw_error(fmt::format("empty range {}..{}", number_of(first), number_of(last)));
    for (unsigned i = first.value; i <= last.value; ++i)
      found.insert({static_cast<std::uint16_t>(i)});
    accept("and");
  } while (next_is_number() || next_is("leader"));
  return {found.begin(), found.end()};
}

message_filter reader::read_simple_filter() {
  message_filter filter;
  if (accept("oldest"))
    filter.pick = pick_mode::oldest;
  else if (accept("newest"))
    filter.pick = pick_mode::newest;
  if (!accept("all"))
    do {
      filter.types.push_back(one_of(message_types(), "message type"));
      accept("and");
    } while (!done() && !next_is("from") && !next_is("to") && !next_is("with") && !next_is("except") &&
             !next_is("as") && !next_is("in") && !next_is("sent") && !next_is("backwards"));
  if (accept("from"))
    filter.from = replicas();
  if (accept("to"))
    filter.to = replicas();
  if (accept("with"))
    do {
      const auto name = word("a field");
      if (!is_field(name))
        throw_error(fmt::format("no message has a field {}", quote(name)));
      filter.conditions.push_back({name, accept("yes")  ? 1
                                         : accept("no") ? 0
                                                        : number("a field's value", 0, UINT64_MAX)});
      accept("and");
    } while (!done() && !next_is("except") && !next_is("as") && !next_is("in") && !next_is("sent") &&
             !next_is("backwards"));
  return filter;
}

message_filter reader::read_filter() {
  if (accept("message")) {
    message_filter one;
    one.number = number("the number of a message", 1, UINT64_MAX);
    return one;
  }
  auto filter = read_simple_filter();
  while (accept("except"))
    filter.exclusions.push_back(read_simple_filter());
  return filter;
}

} // namespace troupe::testkit::drills
