#include "store/exact_math.hpp"

#include <mpfr.h>

#include <cmath>
#include <limits>

namespace troupe::store::exact {

namespace {

constexpr int digits = std::numeric_limits<double>::digits;

/// Restricts MPFR to the exponent range of a double for the guard's lifetime.
class exponent_range_guard {
 public:
  exponent_range_guard() : saved_min_(mpfr_get_emin()), saved_max_(mpfr_get_emax()) {
    mpfr_set_emin(std::numeric_limits<double>::min_exponent - digits + 1);
    mpfr_set_emax(std::numeric_limits<double>::max_exponent);
  }
  exponent_range_guard(const exponent_range_guard&) = delete;
  exponent_range_guard& operator=(const exponent_range_guard&) = delete;
  ~exponent_range_guard() {
    mpfr_set_emin(saved_min_);
    mpfr_set_emax(saved_max_);
  }

 private:
  mpfr_exp_t saved_min_;
  mpfr_exp_t saved_max_;
};

/// Converts an MPFR result to a double, rounding subnormals correctly.
double round_to_double(mpfr_t result, int ternary) {
  mpfr_subnormalize(result, ternary, MPFR_RNDN);
  const double converted = mpfr_get_d(result, MPFR_RNDN);
  return std::isnan(converted) ? -std::abs(converted) : converted; // x86 produces negative NaNs
}

using unary_fn = int (*)(mpfr_t, mpfr_srcptr, mpfr_rnd_t);
using binary_fn = int (*)(mpfr_t, mpfr_srcptr, mpfr_srcptr, mpfr_rnd_t);

double compute(unary_fn function, double x) {
  const exponent_range_guard range;
  MPFR_DECL_INIT(argument, digits);
  MPFR_DECL_INIT(result, digits);
  mpfr_set_d(argument, x, MPFR_RNDN);
  return round_to_double(result, function(result, argument, MPFR_RNDN));
}

double compute(binary_fn function, double x, double y) {
  const exponent_range_guard range;
  MPFR_DECL_INIT(first, digits);
  MPFR_DECL_INIT(second, digits);
  MPFR_DECL_INIT(result, digits);
  mpfr_set_d(first, x, MPFR_RNDN);
  mpfr_set_d(second, y, MPFR_RNDN);
  return round_to_double(result, function(result, first, second, MPFR_RNDN));
}

/// MPFR takes microseconds, so it is only the fallback. The long double result usually determines the nearest
/// double.
/// @param approximation  the libm result, accurate to a few ULPs
template <class Function, class... Number>
double correctly_rounded(long double approximation, Function function, Number... x) {
  constexpr int long_double_digits = std::numeric_limits<long double>::digits;
  if constexpr (long_double_digits >= digits + 11) {
    constexpr long double error = 32 * std::numeric_limits<long double>::epsilon();
    const auto lower = static_cast<double>(approximation * (1 - error));
    if (lower == static_cast<double>(approximation * (1 + error)))
      return lower;
  }
  return compute(function, x...);
}

long double widen(double x) { return x; }

} // namespace

double pow(double x, double y) { return correctly_rounded(std::pow(widen(x), widen(y)), mpfr_pow, x, y); }
double exp(double x) { return correctly_rounded(std::exp(widen(x)), mpfr_exp, x); }
double log(double x) { return correctly_rounded(std::log(widen(x)), mpfr_log, x); }
double log10(double x) { return correctly_rounded(std::log10(widen(x)), mpfr_log10, x); }
double sin(double x) { return correctly_rounded(std::sin(widen(x)), mpfr_sin, x); }
double cos(double x) { return correctly_rounded(std::cos(widen(x)), mpfr_cos, x); }
double tan(double x) { return correctly_rounded(std::tan(widen(x)), mpfr_tan, x); }
double asin(double x) { return correctly_rounded(std::asin(widen(x)), mpfr_asin, x); }
double acos(double x) { return correctly_rounded(std::acos(widen(x)), mpfr_acos, x); }
double atan(double x) { return correctly_rounded(std::atan(widen(x)), mpfr_atan, x); }
double atan2(double y, double x) {
  return correctly_rounded(std::atan2(widen(y), widen(x)), mpfr_atan2, y, x);
}
double sinh(double x) { return correctly_rounded(std::sinh(widen(x)), mpfr_sinh, x); }
double cosh(double x) { return correctly_rounded(std::cosh(widen(x)), mpfr_cosh, x); }
double tanh(double x) { return correctly_rounded(std::tanh(widen(x)), mpfr_tanh, x); }

} // namespace troupe::store::exact
