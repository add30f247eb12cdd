#include "store/long_number.hpp"

#include "store/words.hpp"

#include <boost/multiprecision/cpp_int.hpp>

#include <charconv>

namespace troupe::kv {

namespace {

/// Expression templates are disabled because the one for `pow` holds a dangling reference.
using cpp_int =
    boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>, boost::multiprecision::et_off>;

constexpr unsigned digits = 64;
constexpr int infinity_exponent = 16384; ///< values of 2^infinity_exponent and above are infinite
constexpr unsigned places = 17;
constexpr std::size_t longest_text = 5119; ///< as in Redis
constexpr int largest_decimal_exponent = 10'000;

/// An absolute value: mantissa * 2^exponent.
struct magnitude {
  cpp_int mantissa;
  int exponent = 0;

  unsigned size() const { return mantissa == 0 ? 0 : static_cast<unsigned>(msb(mantissa)) + 1; }
  bool is_finite() const { return static_cast<int>(size()) + exponent <= infinity_exponent; }
};

/// Returns number / 2^bits, rounded to nearest with ties to even.
cpp_int divided(const cpp_int& n, unsigned bits) {
  if (bits == 0)
    return n;
  cpp_int quotient = n >> bits;
  const cpp_int rest = n - (quotient << bits);
  const cpp_int half = cpp_int(1) << (bits - 1);
  if (rest > half || (rest == half && bit_test(quotient, 0)))
    ++quotient;
  return quotient;
}

magnitude rounded(const magnitude& m) {
  const auto surplus = std::max(m.size(), digits) - digits;
  return {divided(m.mantissa, surplus), m.exponent + static_cast<int>(surplus)};
}

/// Returns number * 10^exponent.
magnitude from_decimal(const cpp_int& n, int exponent) {
  const cpp_int power = pow(cpp_int(10), static_cast<unsigned>(std::abs(exponent)));
  if (exponent >= 0 || n == 0)
    return rounded({n * power, 0});
  // Compute enough quotient bits for rounding, plus a sticky bit for the remainder.
  const auto wanted = static_cast<unsigned>(msb(power)) + digits + 2;
  const auto shift = wanted - std::min(wanted, static_cast<unsigned>(msb(n)));
  cpp_int quotient;
  cpp_int rest;
  divide_qr(cpp_int(n << shift), power, quotient, rest);
  return rounded({(quotient << 1) + (rest == 0 ? 0 : 1), -static_cast<int>(shift) - 1});
}

std::string_view take_digits(std::string_view& text) {
  const auto taken = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(taken.size());
  return taken;
}

struct long_number {
  bool is_negative = false;
  magnitude size;
};

std::optional<long_number> parse(std::string_view text) {
  if (text.size() > longest_text)
    return {};
  long_number n;
  n.is_negative = text.starts_with('-');
  if (n.is_negative || text.starts_with('+'))
    text.remove_prefix(1);
  if (is_same_word(text, "INF") || is_same_word(text, "INFINITY")) {
    n.size = {1, infinity_exponent};
    return n;
  }
  std::string all(take_digits(text));
  int exponent = 0;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    const auto fraction = take_digits(text);
    all += fraction;
    exponent = -static_cast<int>(fraction.size());
  }
  if (all.empty())
    return {};
  if (text.starts_with('e') || text.starts_with('E')) {
    text.remove_prefix(text.starts_with("e+") || text.starts_with("E+") ? 2 : 1);
    int written = 0;
    const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), written);
    if (problem != std::errc() || std::abs(written) > largest_decimal_exponent)
      return {};
    exponent += written;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  }
  if (!text.empty())
    return {};
  all.erase(0, std::min(all.find_first_not_of('0'), all.size() - 1)); // a leading zero would mean octal
  n.size = from_decimal(cpp_int(all), exponent);
  if (!n.size.is_finite())
    return {};
  return n;
}

} // namespace

std::optional<std::string> add_long_numbers(std::string_view a, std::string_view b) {
  const auto x = parse(a);
  const auto y = parse(b);
  if (!x || !y)
    return {};
  const int exponent = std::min(x->size.exponent, y->size.exponent);
  cpp_int exact;
  for (const auto* n : {&*x, &*y}) {
    const cpp_int term = n->size.mantissa << (n->size.exponent - exponent);
    exact += n->is_negative ? cpp_int(-term) : term;
  }
  const auto sum = rounded({abs(exact), exponent});
  if (!sum.is_finite())
    return std::string();

  const cpp_int scaled = sum.mantissa * pow(cpp_int(10), places);
  const auto shift = static_cast<unsigned>(std::abs(sum.exponent));
  auto text = cpp_int(sum.exponent < 0 ? divided(scaled, shift) : scaled << shift).str();
  text.insert(0, places + 1 - std::min<std::size_t>(text.size(), places + 1), '0');
  text.insert(text.size() - places, ".");
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.'))
    text.pop_back();
  return exact < 0 && text != "0" ? '-' + text : text;
}

} // namespace troupe::kv
