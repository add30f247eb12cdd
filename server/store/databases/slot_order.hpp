#pragma once
// A shard has the slot of a key in the top bits of its hash, so a slot is a range of the key table. The other
// 49 bits are pseudo-random, which leaves a SCAN cursor 39 of them within one slot.

#include "server/cluster/shards/slot_table.hpp"
#include "server/store/types/hashed_key.hpp"

namespace troupe::store {

inline constexpr unsigned slot_shift = hash_bits - cluster::slot_bits;

inline hashed_key_view hash_with_slot(std::string_view key) {
  return {(std::uint64_t{cluster::slot_of(key)} << slot_shift) | (hash_of(key) >> cluster::slot_bits), key};
}

constexpr cluster::hash_slot slot_of_hash(std::uint64_t hash_value) {
  return static_cast<cluster::hash_slot>(hash_value >> slot_shift);
}

/// Sorts before the keys of this slot, and after those of all lower ones. The slot may be `slot_count`.
inline hashed_key_view start_of_slot(std::size_t slot) {
  return hashed_key_view(std::uint64_t{slot} << slot_shift);
}

} // namespace troupe::store
