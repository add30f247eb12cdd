#pragma once
// Trigonometric functions that give the same bits on every platform. Those of libm do not, and their results
// become stored scores. These use only operations that IEEE 754 defines exactly, and extra precision, so that
// nearly all results are correctly rounded. Angles are in radians.

namespace troupe::store::geo {

/// These return NaN if the angle is not finite, and lose accuracy beyond a million turns.
double sine(double angle);
double cosine(double angle);
/// Precondition: 0 <= value <= 1.
double arcsine(double value);

} // namespace troupe::store::geo
