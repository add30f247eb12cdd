#include "server/store/text/numbers.hpp"

#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string>

namespace troupe::store {

std::optional<std::int64_t> parse_integer(std::string_view text) {
  const bool is_negative = text.starts_with('-');
  const auto digits = text.substr(is_negative ? 1 : 0);
  constexpr std::size_t max_digits = 19; // as in INT64_MAX, and too few to overflow the magnitude
  if (digits.empty() || digits.size() > max_digits || (digits.front() == '0' && text.size() > 1))
    return {};
  std::uint64_t magnitude = 0;
  for (const char digit : digits) {
    if (digit < '0' || digit > '9')
      return {};
    magnitude = 10 * magnitude + static_cast<std::uint64_t>(digit - '0');
  }
  if (magnitude > std::uint64_t{INT64_MAX} + (is_negative ? 1U : 0U))
    return {};
  return static_cast<std::int64_t>(is_negative ? 0 - magnitude : magnitude);
}

std::optional<double> parse_double(std::string_view text) {
  if (text.size() > 1 && text[0] == '+' && text[1] != '-')
    text.remove_prefix(1);
  double number = 0;
  const auto* const end = text.data() + text.size();
  const auto [ptr, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc() || ptr != end || std::isnan(number))
    return {};
  return number;
}

std::optional<double> parse_double_lenient(std::string_view text) {
  const std::string terminated(text.substr(0, text.find('\0')));
  char* end = nullptr;
  const double number = std::strtod(terminated.c_str(), &end);
  if (*end != '\0' || std::isnan(number))
    return {};
  return number;
}

} // namespace troupe::store
