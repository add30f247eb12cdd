#pragma once
// Random values for schedules and workloads. All ranges include both bounds.

#include "protocol/random_source.hpp"
#include "protocol/types.hpp"

#include <initializer_list>

namespace troupe::testkit::chaos {

inline duration uniform(random_source& rng, duration min, duration max) {
  return min + duration(rng.below(static_cast<std::uint64_t>((max - min).count()) + 1));
}

inline double uniform(random_source& rng, double min, double max) {
  constexpr std::uint64_t steps = 1'000'000;
  return min + (max - min) * static_cast<double>(rng.below(steps + 1)) / steps;
}

inline std::uint64_t uniform(random_source& rng, std::uint64_t min, std::uint64_t max) {
  return min + rng.below(max - min + 1);
}

template <class T>
T one_of(random_source& rng, std::initializer_list<T> values) {
  return *(values.begin() + static_cast<std::ptrdiff_t>(rng.below(values.size())));
}

} // namespace troupe::testkit::chaos
