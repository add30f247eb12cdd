#pragma once
// Divergence detection: nodes exchange checksums of their state at the same log index.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace troupe {

struct state_checksum {
  std::uint32_t version = 0; ///< cluster version; versions may serialize the same state differently
  log_index index;           ///< the applied index; 0: no checksum yet
  std::uint64_t value = 0;   ///< equal for equal states
  TROUPE_CODED_FIELDS("state_checksum", 10, version, index, value);
  bool is_comparable(const state_checksum& other) const {
    return index != log_index{} && index == other.index && version == other.version;
  }
};

/// Whether a majority of all members reported one comparable checksum that differs from `own`.
bool differs_from_majority(const state_checksum& own, const std::vector<state_checksum>& reported,
                           std::size_t member_count);

} // namespace troupe
