#include "protocol/state_checksum.hpp"

#include <map>

namespace troupe {

bool differs_from_majority(const state_checksum& own, const std::vector<state_checksum>& reported,
                           std::size_t member_count) {
  std::map<std::uint64_t, std::size_t> counts;
  for (const auto& checksum : reported)
    if (checksum.is_comparable(own) && checksum.value != own.value &&
        ++counts[checksum.value] > member_count / 2)
      return true;
  return false;
}

} // namespace troupe
