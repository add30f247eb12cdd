#include "protocol/digest.hpp"

#include <xxhash.h>

namespace troupe {

struct digest::state {
  XXH64_state_t hash;
};

digest::digest() : state_(std::make_unique<state>()) { XXH64_reset(&state_->hash, 0); }
digest::digest(digest&&) noexcept = default;
digest& digest::operator=(digest&&) noexcept = default;
digest::~digest() = default;

void digest::add(std::uint64_t number) {
  XXH64_canonical_t big_endian;
  XXH64_canonicalFromHash(&big_endian, number);
  XXH64_update(&state_->hash, &big_endian, sizeof big_endian);
}

void digest::add_piece(std::string_view text) { XXH64_update(&state_->hash, text.data(), text.size()); }

std::uint64_t digest::value() const { return XXH64_digest(&state_->hash); }

} // namespace troupe
