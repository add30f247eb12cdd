#include "protocol/random_source.hpp"

#include "protocol/splitmix64.hpp"

#include <stdexcept>

namespace troupe {

random_source::random_source(std::uint64_t seed, std::uint64_t stream)
    : engine_(splitmix64(splitmix64(seed) + stream)) {}

std::uint64_t random_source::below(std::uint64_t bound) {
  if (bound == 0)
    throw std::invalid_argument("random_source: there is nothing to choose from");
  // Reject the lowest 2^64 mod bound values to avoid modulo bias.
  const std::uint64_t threshold = (0 - bound) % bound;
  std::uint64_t drawn = engine_();
  while (drawn < threshold)
    drawn = engine_();
  return drawn % bound;
}

bool random_source::bernoulli(double probability) {
  return static_cast<double>(engine_() >> 11) * 0x1p-53 < probability;
}

std::string random_source::hex_string(std::size_t digits) {
  std::string text(digits, '0');
  for (char& digit : text)
    digit = "0123456789ABCDEF"[below(16)];
  return text;
}

} // namespace troupe
