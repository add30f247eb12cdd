#pragma once
// Correctly rounded math functions, independent of the CPU and the C library.

namespace troupe::store::exact {

/// Each function returns the double nearest to the exact result. libm results can differ in the last bit
/// between CPUs and versions, which would make replicas diverge.
double pow(double x, double y);
double exp(double x);
double log(double x);
double log10(double x);
double sin(double x);
double cos(double x);
double tan(double x);
double asin(double x);
double acos(double x);
double atan(double x);
double atan2(double y, double x);
double sinh(double x);
double cosh(double x);
double tanh(double x);

} // namespace troupe::store::exact
