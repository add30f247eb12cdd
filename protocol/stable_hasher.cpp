#include "protocol/stable_hasher.hpp"

#include <xxhash.h>

namespace troupe {

struct stable_hasher::state {
  XXH64_state_t hash;
};

stable_hasher::stable_hasher() : state_(std::make_unique<state>()) { XXH64_reset(&state_->hash, 0); }
stable_hasher::stable_hasher(stable_hasher&&) noexcept = default;
stable_hasher& stable_hasher::operator=(stable_hasher&&) noexcept = default;
stable_hasher::~stable_hasher() = default;

void stable_hasher::add(std::uint64_t number) {
  XXH64_canonical_t big_endian;
  XXH64_canonicalFromHash(&big_endian, number);
  XXH64_update(&state_->hash, &big_endian, sizeof big_endian);
}

void stable_hasher::add_chunk(std::string_view text) {
  XXH64_update(&state_->hash, text.data(), text.size());
}

std::uint64_t stable_hasher::value() const { return XXH64_digest(&state_->hash); }

std::uint64_t stable_hash(std::string_view bytes, std::uint64_t seed) {
  const auto* const data = bytes.data();
  const auto size = bytes.size();
  [[assume(data != nullptr || size == 0)]]; // Clang's analyzer does not know this of a string_view
  return XXH64(data, size, seed);
}

} // namespace troupe
