#include "store/numbers.hpp"

#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string>

namespace troupe::kv {

std::optional<std::int64_t> parse_integer(std::string_view text) {
  constexpr std::size_t max_length = 20; // the length of INT64_MIN
  if (text.size() > max_length)
    return {};
  std::int64_t n = 0;
  const auto* const end = text.data() + text.size();
  if (const auto [p, problem] = std::from_chars(text.data(), end, n); problem != std::errc() || p != end)
    return {};
  const auto digits = text.substr(text.front() == '-');
  if (digits.front() == '0' && text.size() > 1)
    return {};
  return n;
}

std::optional<double> parse_number(std::string_view text) {
  if (text.size() > 1 && text[0] == '+' && text[1] != '-')
    text.remove_prefix(1);
  double n = 0;
  const auto* const end = text.data() + text.size();
  const auto [p, problem] = std::from_chars(text.data(), end, n);
  if (problem != std::errc() || p != end || std::isnan(n))
    return {};
  return n;
}

std::optional<double> parse_loose_number(std::string_view text) {
  const std::string word(text.substr(0, text.find('\0')));
  char* end = nullptr;
  const double n = std::strtod(word.c_str(), &end);
  if (*end != '\0' || std::isnan(n))
    return {};
  return n;
}

} // namespace troupe::kv
