#pragma once
// Small tools for counting. Private to this folder.

#include "protocol/types.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

namespace troupe::diagnosis {

/// How often something was true.
struct share {
  void add(bool is_true) {
    hits += is_true ? 1 : 0;
    ++total;
  }
  /// From 0 to 1; 0 if nothing was counted.
  double value() const { return total == 0 ? 0 : static_cast<double>(hits) / static_cast<double>(total); }

  std::size_t hits = 0;
  std::size_t total = 0;
};

template <class Key>
using tally = std::map<Key, std::size_t>;

template <class Key>
std::optional<Key> most_frequent(const tally<Key>& counts) {
  const auto best = std::ranges::max_element(counts, {}, [](const auto& item) { return item.second; });
  return best == counts.end() ? std::nullopt : std::optional(best->first);
}

/// @param percent  from 0, for the lowest value, to 100. The result is 0 if there are no values
inline duration percentile(std::vector<duration> values, std::size_t percent) {
  std::ranges::sort(values);
  return values.empty() ? duration::zero()
                        : values[std::min(values.size() * percent / 100, values.size() - 1)];
}

} // namespace troupe::diagnosis
