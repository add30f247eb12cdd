#pragma once
// A fingerprint of a run, for checking determinism. Identical event sequences have the same hash on every
// platform.

#include "protocol/types.hpp"

#include <cstdint>
#include <string_view>

namespace troupe::course {

/// Chained 64-bit XXH3: each event is hashed with the previous hash as the seed.
class history_hash {
 public:
  /// `tag` distinguishes event types.
  void add(char tag, instant when, replica_id replica, std::string_view bytes = {});
  std::uint64_t value() const { return value_; }

 private:
  std::uint64_t value_ = 0;
};

} // namespace troupe::course
