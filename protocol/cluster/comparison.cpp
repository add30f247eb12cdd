#include "protocol/cluster/comparison.hpp"

#include <map>

namespace troupe::nodes {

bool is_outvoted(const state_digest& own, const std::vector<state_digest>& told, std::size_t members) {
  std::map<std::uint64_t, std::size_t> others;
  for (const auto& d : told)
    if (d.is_comparable(own) && d.value != own.value && ++others[d.value] > members / 2)
      return true;
  return false;
}

} // namespace troupe::nodes
