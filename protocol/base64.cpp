#include "protocol/base64.hpp"

#include <array>
#include <cstdint>

namespace troupe {

namespace {

constexpr std::string_view base64_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::uint8_t not_a_digit = 0xFF;
constexpr auto base64_values = [] {
  std::array<std::uint8_t, 256> values{};
  values.fill(not_a_digit);
  for (std::size_t n = 0; n < base64_digits.size(); ++n)
    values[static_cast<unsigned char>(base64_digits[n])] = static_cast<std::uint8_t>(n);
  return values;
}();

} // namespace

std::string to_base64(std::string_view bytes) {
  constexpr std::size_t group = 3;
  std::string out;
  out.reserve(base64_size(bytes.size()));
  for (std::size_t i = 0; i < bytes.size(); i += group) {
    std::uint32_t bits = 0;
    for (std::size_t j = 0; j < group; ++j)
      bits = bits << 8U | (i + j < bytes.size() ? static_cast<unsigned char>(bytes[i + j]) : 0U);
    for (std::size_t j = 0; j < 4; ++j)
      out.push_back(i + j <= bytes.size() ? base64_digits[bits >> (6U * (3 - j)) & 0x3fU] : '=');
  }
  return out;
}

std::optional<std::string> parse_base64(std::string_view text) {
  std::string bytes;
  bytes.reserve(text.size() / 4 * 3);
  std::uint32_t bits = 0;
  unsigned bit_count = 0;
  for (const char digit : text.substr(0, text.find_last_not_of('=') + 1)) {
    const auto value = base64_values[static_cast<unsigned char>(digit)];
    if (value == not_a_digit)
      return std::nullopt;
    bits = bits << 6U | value;
    bit_count += 6;
    if (bit_count >= 8) {
      bit_count -= 8;
      bytes.push_back(static_cast<char>(bits >> bit_count));
      bits &= (1U << bit_count) - 1;
    }
  }
  if (bits != 0 || bit_count == 6 || text.size() != base64_size(bytes.size()))
    return std::nullopt;
  return bytes;
}

} // namespace troupe
