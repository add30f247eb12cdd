#pragma once
// A seeded RNG whose output is identical on every platform and standard library.

#include <cstdint>
#include <random>
#include <string>
#include <vector>

namespace troupe {

/// Draws random values from a seed. The standard specifies the output of mt19937_64 but not of the
/// distributions, so those are implemented here.
class random_source {
 public:
  /// Streams with the same seed are independent, so draws by one component do not affect another.
  random_source(std::uint64_t seed, std::uint64_t stream);

  /// A uniform integer in [0, bound). Throws std::invalid_argument if `bound` is 0.
  std::uint64_t below(std::uint64_t bound);
  /// Returns true with the given probability, in [0, 1].
  bool bernoulli(double probability);
  /// A string of random upper-case hex digits.
  std::string hex_string(std::size_t digits);
  /// A uniformly chosen element. Throws std::invalid_argument if there is none.
  template <class T>
  const T& pick(const std::vector<T>& choices) {
    return choices[below(choices.size())];
  }

 private:
  std::mt19937_64 engine_;
};

} // namespace troupe
