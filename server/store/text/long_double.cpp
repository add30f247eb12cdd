#include "server/store/text/long_double.hpp"

#include "server/store/text/ascii.hpp"

#include <boost/multiprecision/cpp_int.hpp>

#include <charconv>

namespace troupe::store {

namespace {

/// Expression templates are disabled because the one for `pow` holds a dangling reference.
using cpp_int =
    boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>, boost::multiprecision::et_off>;

constexpr unsigned mantissa_bits = 64;
constexpr int infinity_exponent = 16384; ///< values of 2^infinity_exponent and above are infinite
constexpr unsigned decimal_places = 17;
constexpr std::size_t max_input_length = 5119; ///< as in Redis
constexpr int max_decimal_exponent = 10'000;

/// An absolute value: mantissa * 2^exponent.
struct magnitude {
  cpp_int mantissa;
  int exponent = 0;

  unsigned bit_length() const { return mantissa == 0 ? 0 : static_cast<unsigned>(msb(mantissa)) + 1; }
  bool is_finite() const { return static_cast<int>(bit_length()) + exponent <= infinity_exponent; }
};

/// Returns number / 2^bits, rounded to nearest with ties to even.
cpp_int shift_right_rounded(const cpp_int& number, unsigned bits) {
  if (bits == 0)
    return number;
  cpp_int quotient = number >> bits;
  const cpp_int remainder = number - (quotient << bits);
  const cpp_int half = cpp_int(1) << (bits - 1);
  if (remainder > half || (remainder == half && bit_test(quotient, 0)))
    ++quotient;
  return quotient;
}

magnitude rounded(const magnitude& exact) {
  const auto excess_bits = std::max(exact.bit_length(), mantissa_bits) - mantissa_bits;
  return {shift_right_rounded(exact.mantissa, excess_bits), exact.exponent + static_cast<int>(excess_bits)};
}

/// Returns number * 10^exponent.
magnitude from_decimal(const cpp_int& number, int exponent) {
  const cpp_int power = pow(cpp_int(10), static_cast<unsigned>(std::abs(exponent)));
  if (exponent >= 0 || number == 0)
    return rounded({number * power, 0});
  // Compute enough quotient bits for rounding, plus a sticky bit for the remainder.
  const auto required_bits = static_cast<unsigned>(msb(power)) + mantissa_bits + 2;
  const auto shift = required_bits - std::min(required_bits, static_cast<unsigned>(msb(number)));
  cpp_int quotient;
  cpp_int remainder;
  divide_qr(cpp_int(number << shift), power, quotient, remainder);
  return rounded({(quotient << 1) + (remainder == 0 ? 0 : 1), -static_cast<int>(shift) - 1});
}

std::string_view take_digits(std::string_view& text) {
  const auto taken = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(taken.size());
  return taken;
}

struct extended_float {
  bool is_negative = false;
  magnitude absolute;
};

std::optional<extended_float> parse(std::string_view text) {
  if (text.size() > max_input_length)
    return {};
  extended_float number;
  number.is_negative = text.starts_with('-');
  if (number.is_negative || text.starts_with('+'))
    text.remove_prefix(1);
  if (equals_ignore_case(text, "INF") || equals_ignore_case(text, "INFINITY")) {
    number.absolute = {1, infinity_exponent};
    return number;
  }
  std::string digit_string(take_digits(text));
  int exponent = 0;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    const auto fraction = take_digits(text);
    digit_string += fraction;
    exponent = -static_cast<int>(fraction.size());
  }
  if (digit_string.empty())
    return {};
  if (text.starts_with('e') || text.starts_with('E')) {
    text.remove_prefix(text.starts_with("e+") || text.starts_with("E+") ? 2 : 1);
    int explicit_exponent = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), explicit_exponent);
    if (error != std::errc() || std::abs(std::int64_t{explicit_exponent}) > max_decimal_exponent)
      return {};
    exponent += explicit_exponent;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  }
  if (!text.empty())
    return {};
  digit_string.erase(0, std::min(digit_string.find_first_not_of('0'),
                                 digit_string.size() - 1)); // a leading zero would mean octal
  number.absolute = from_decimal(cpp_int(digit_string), exponent);
  if (!number.absolute.is_finite())
    return {};
  return number;
}

} // namespace

std::optional<std::string> add_long_doubles(std::string_view left_text, std::string_view right_text) {
  const auto left = parse(left_text);
  const auto right = parse(right_text);
  if (!left || !right)
    return {};
  const int exponent = std::min(left->absolute.exponent, right->absolute.exponent);
  cpp_int exact;
  for (const auto* number : {&*left, &*right}) {
    const cpp_int term = number->absolute.mantissa << (number->absolute.exponent - exponent);
    exact += number->is_negative ? cpp_int(-term) : term;
  }
  const auto sum = rounded({abs(exact), exponent});
  if (!sum.is_finite())
    return std::string();

  const cpp_int scaled = sum.mantissa * pow(cpp_int(10), decimal_places);
  const auto shift = static_cast<unsigned>(std::abs(sum.exponent));
  auto text = cpp_int(sum.exponent < 0 ? shift_right_rounded(scaled, shift) : scaled << shift).str();
  text.insert(0, decimal_places + 1 - std::min<std::size_t>(text.size(), decimal_places + 1), '0');
  text.insert(text.size() - decimal_places, ".");
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.'))
    text.pop_back();
  return exact < 0 && text != "0" ? '-' + text : text;
}

} // namespace troupe::store
