#include "server/store/geo/trigonometry.hpp"

#include <array>
#include <cmath>
#include <limits>

namespace troupe::store::geo {

namespace {

/// The unevaluated sum of two doubles. See Dekker, "A floating-point technique for extending the available
/// precision" (1971). The build disables fused multiply-add, which would break these identities.
struct double_double {
  double high = 0;
  double low = 0;

  constexpr double_double operator-() const { return {-high, -low}; }
};

constexpr double_double exact_sum(double left, double right) {
  const auto sum = left + right;
  const auto right_part = sum - left;
  return {sum, (left - (sum - right_part)) + (right - right_part)};
}

/// Splits a number into halves whose products are exact.
constexpr double_double split_bits(double number) {
  const auto scaled = number * (0x1p27 + 1);
  const auto high = scaled - (scaled - number);
  return {high, number - high};
}

constexpr double_double exact_product(double left, double right) {
  const auto product = left * right;
  const auto [left_high, left_low] = split_bits(left);
  const auto [right_high, right_low] = split_bits(right);
  const auto error = left_high * right_high - product + left_high * right_low + left_low * right_high;
  return {product, error + left_low * right_low};
}

constexpr double_double operator+(double_double left, double_double right) {
  const auto sum = exact_sum(left.high, right.high);
  return exact_sum(sum.high, sum.low + (left.low + right.low));
}

constexpr double_double operator*(double_double left, double_double right) {
  const auto product = exact_product(left.high, right.high);
  return {product.high, product.low + (left.high * right.low + left.low * right.high)};
}

constexpr double_double half_pi{0x1.921fb54442d18p0, 0x1.1a62633145c07p-54};

/// Element n is the coefficient of x^n in the Taylor series of the sine (odd n) or the cosine (even n).
constexpr auto taylor_coefficients = [] {
  std::array<double_double, 22> coefficients{};
  double factorial = 1; // exact up to 22!
  for (std::size_t n = 0; n < coefficients.size(); ++n) {
    const auto inverse = 1 / factorial;
    const auto product = exact_product(inverse, factorial);
    const double_double magnitude{inverse, (1 - product.high - product.low) / factorial};
    coefficients[n] = n % 4 < 2 ? magnitude : -magnitude;
    factorial *= static_cast<double>(n + 1);
  }
  return coefficients;
}();

/// Returns cos(x) if `parity` is 0, and sin(x) / x if it is 1. Precondition: |x| is at most about pi / 4.
double_double taylor_sum(double_double angle, std::size_t parity) {
  constexpr std::size_t precise_terms = 3; // the rounding errors of the others are far below the last bit
  const auto square = angle * angle;
  auto term = taylor_coefficients.size() / 2;
  double_double sum;
  for (; term > precise_terms; --term)
    sum.high = sum.high * square.high + taylor_coefficients[2 * (term - 1) + parity].high;
  for (; term > 0; --term)
    sum = sum * square + taylor_coefficients[2 * (term - 1) + parity];
  return sum;
}

double_double small_sine(double_double angle) { return angle * taylor_sum(angle, 1); }

/// Returns sin(angle + quarter_turns * pi / 2).
double shifted_sine(double angle, int quarter_turns) {
  if (!std::isfinite(angle))
    return std::numeric_limits<double>::quiet_NaN();
  constexpr double max_angle = 0x1p22 * half_pi.high;
  if (std::abs(angle) > max_angle)
    angle = std::fmod(angle, max_angle);
  const auto quarters = std::round(angle / half_pi.high);
  const auto reduced = double_double{angle} + half_pi * double_double{-quarters};
  const auto quadrant = (static_cast<int>(quarters) + quarter_turns) & 3;
  const auto result = quadrant % 2 == 0 ? small_sine(reduced) : taylor_sum(reduced, 0);
  return quadrant < 2 ? result.high + result.low : -(result.high + result.low);
}

/// A Taylor series, refined by one step of Newton's method. Precondition: 0 <= value <= 0.5.
double_double small_arcsine(double_double value) {
  constexpr int terms = 14;
  const auto square = value.high * value.high;
  double sum = 1;
  for (int term = terms; term > 0; --term) {
    const double odd = 2 * term - 1;
    sum = 1 + sum * square * (odd * odd / ((odd + 1) * (odd + 2)));
  }
  const auto estimate = value.high * sum;
  const auto error = value + -small_sine({estimate});
  return exact_sum(estimate, error.high / std::sqrt(1 - square));
}

} // namespace

double sine(double angle) { return shifted_sine(angle, 0); }

double cosine(double angle) { return shifted_sine(angle, 1); }

double arcsine(double value) {
  if (value <= 0.5)
    return small_arcsine({value}).high;
  if (value == 1)
    return half_pi.high;
  // asin(x) = pi / 2 - 2 asin(sqrt((1 - x) / 2))
  const auto square = (1 - value) / 2;
  const auto root = std::sqrt(square);
  const auto remainder = double_double{square} + -exact_product(root, root);
  return (half_pi + small_arcsine({root, remainder.high / (2 * root)}) * double_double{-2}).high;
}

} // namespace troupe::store::geo
