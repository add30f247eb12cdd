#include "server/store/numbers.hpp"

#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string>

namespace troupe::store {

std::optional<std::int64_t> parse_integer(std::string_view text) {
  constexpr std::size_t max_length = 20; // the length of INT64_MIN
  if (text.size() > max_length)
    return {};
  std::int64_t number = 0;
  const auto* const end = text.data() + text.size();
  if (const auto [ptr, error] = std::from_chars(text.data(), end, number); error != std::errc() || ptr != end)
    return {};
  const auto digits = text.substr(text.front() == '-');
  if (digits.front() == '0' && text.size() > 1)
    return {};
  return number;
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
