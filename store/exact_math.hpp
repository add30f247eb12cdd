#pragma once
// Functions whose results don't depend on the processor or the C library.

namespace troupe::kv::exact {

/// Each result is the nearest double to the true one. The C library's own functions may differ in the last
/// bit between processors, and between versions: then nodes that compute the same would store different
/// values.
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

} // namespace troupe::kv::exact
