#pragma once
// Hash slots, and which shard owns each. See server/docs/design/shards.md.

#include "protocol/fields.hpp"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::cluster {

using hash_slot = std::uint16_t;
inline constexpr unsigned slot_bits = 14;
inline constexpr std::size_t slot_count = 1 << slot_bits;

/// The CRC-16/XMODEM of the key, or of its hash tag, as in the Redis Cluster specification.
hash_slot slot_of(std::string_view key);

/// Includes both ends.
struct slot_range {
  hash_slot first = 0;
  hash_slot last = 0;
  std::size_t size() const { return std::size_t{last} - first + 1; }
  bool operator==(const slot_range&) const = default;
  TROUPE_FIELDS("slot_range", first, last);
};

/// Such as `0-5460 7000`.
std::string to_string(std::span<const slot_range> ranges);

/// Counts the owners that a slot has had. Of two opinions about a slot, the higher epoch is the newer.
using slot_epoch = std::uint64_t;

/// Adjacent slots with the same owner and epoch.
struct slot_assignment {
  slot_range slots;
  std::string owner; ///< the name of a shard; empty: none
  slot_epoch epoch = 0;
  bool operator==(const slot_assignment&) const = default;
  TROUPE_FIELDS("slot_assignment", slots, owner, epoch);
};

/// An owner and an epoch for every slot. A shard's table is authoritative for its own slots, and a hint for
/// the others.
class slot_table {
 public:
  static constexpr std::string_view type_name = "slot_table";

  /// In order. They cover every slot once, and equal neighbours are merged.
  const std::vector<slot_assignment>& assignments() const { return assignments_; }
  /// Precondition: slot < slot_count.
  const slot_assignment& find(hash_slot slot) const;
  /// In order, and merged regardless of epochs. The empty name gives the slots without an owner.
  std::vector<slot_range> slots_of(std::string_view owner) const;
  /// Precondition: the range is valid.
  void assign(const slot_assignment& assignment);
  /// Must hold before a decoded table is used.
  bool is_valid() const;

  bool operator==(const slot_table&) const = default;
  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    visit("assignments", &Self::assignments_);
  }

 private:
  std::vector<slot_assignment> assignments_{{{0, slot_count - 1}, {}, 0}};
};

} // namespace troupe::cluster
