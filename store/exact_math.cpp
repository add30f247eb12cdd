#include "store/exact_math.hpp"

#include <mpfr.h>

#include <cmath>
#include <limits>

namespace troupe::kv::exact {

namespace {

constexpr int digits = std::numeric_limits<double>::digits;

/// Restricts MPFR to the exponent range of a double for the guard's lifetime.
class range_of_double {
 public:
  range_of_double() : least_(mpfr_get_emin()), most_(mpfr_get_emax()) {
    mpfr_set_emin(std::numeric_limits<double>::min_exponent - digits + 1);
    mpfr_set_emax(std::numeric_limits<double>::max_exponent);
  }
  range_of_double(const range_of_double&) = delete;
  range_of_double& operator=(const range_of_double&) = delete;
  ~range_of_double() {
    mpfr_set_emin(least_);
    mpfr_set_emax(most_);
  }

 private:
  mpfr_exp_t least_;
  mpfr_exp_t most_;
};

/// Converts an MPFR result to a double, rounding subnormals correctly.
double finish(mpfr_t result, int rounded) {
  mpfr_subnormalize(result, rounded, MPFR_RNDN);
  const double d = mpfr_get_d(result, MPFR_RNDN);
  return std::isnan(d) ? -std::abs(d) : d; // x86 produces negative NaNs
}

using of_one = int (*)(mpfr_t, mpfr_srcptr, mpfr_rnd_t);
using of_two = int (*)(mpfr_t, mpfr_srcptr, mpfr_srcptr, mpfr_rnd_t);

double compute(of_one function, double x) {
  const range_of_double range;
  MPFR_DECL_INIT(argument, digits);
  MPFR_DECL_INIT(result, digits);
  mpfr_set_d(argument, x, MPFR_RNDN);
  return finish(result, function(result, argument, MPFR_RNDN));
}

double compute(of_two function, double x, double y) {
  const range_of_double range;
  MPFR_DECL_INIT(first, digits);
  MPFR_DECL_INIT(second, digits);
  MPFR_DECL_INIT(result, digits);
  mpfr_set_d(first, x, MPFR_RNDN);
  mpfr_set_d(second, y, MPFR_RNDN);
  return finish(result, function(result, first, second, MPFR_RNDN));
}

/// MPFR takes microseconds, so it is only the fallback. The long double result usually determines the nearest
/// double.
/// @param approximation  the libm result, accurate to a few ULPs
template <class Function, class... Number>
double nearest(long double close, Function function, Number... x) {
  constexpr int more_digits = std::numeric_limits<long double>::digits;
  if constexpr (more_digits >= digits + 11) {
    constexpr long double error = 32 * std::numeric_limits<long double>::epsilon();
    const auto least = static_cast<double>(close * (1 - error));
    if (least == static_cast<double>(close * (1 + error)))
      return least;
  }
  return compute(function, x...);
}

long double more(double x) { return x; }

} // namespace

double pow(double x, double y) { return nearest(std::pow(more(x), more(y)), mpfr_pow, x, y); }
double exp(double x) { return nearest(std::exp(more(x)), mpfr_exp, x); }
double log(double x) { return nearest(std::log(more(x)), mpfr_log, x); }
double log10(double x) { return nearest(std::log10(more(x)), mpfr_log10, x); }
double sin(double x) { return nearest(std::sin(more(x)), mpfr_sin, x); }
double cos(double x) { return nearest(std::cos(more(x)), mpfr_cos, x); }
double tan(double x) { return nearest(std::tan(more(x)), mpfr_tan, x); }
double asin(double x) { return nearest(std::asin(more(x)), mpfr_asin, x); }
double acos(double x) { return nearest(std::acos(more(x)), mpfr_acos, x); }
double atan(double x) { return nearest(std::atan(more(x)), mpfr_atan, x); }
double atan2(double y, double x) { return nearest(std::atan2(more(y), more(x)), mpfr_atan2, y, x); }
double sinh(double x) { return nearest(std::sinh(more(x)), mpfr_sinh, x); }
double cosh(double x) { return nearest(std::cosh(more(x)), mpfr_cosh, x); }
double tanh(double x) { return nearest(std::tanh(more(x)), mpfr_tanh, x); }

} // namespace troupe::kv::exact
