#include "testkit/check/history/value_space.hpp"

#include <algorithm>

namespace troupe::history {

value_space::value_space(std::vector<std::string_view> observed, bool has_appends)
    : observed_(std::move(observed)), has_appends_(has_appends), prefixes_(1) {
  std::sort(observed_.begin(), observed_.end());
  observed_.erase(std::unique(observed_.begin(), observed_.end()), observed_.end());
}

value_id value_space::find(std::string_view value) {
  if (has_appends_)
    return extended({0, static_cast<std::uint32_t>(observed_.size()), 0}, value);
  const auto found = std::lower_bound(observed_.begin(), observed_.end(), value);
  if (found == observed_.end() || *found != value)
    return unobservable;
  return static_cast<value_id>(found - observed_.begin()) + 1;
}

value_id value_space::append(value_id to, std::string_view suffix) {
  if (to == unobservable)
    return unobservable;
  return extended(prefix_range(prefixes_[to]), suffix);
}

/// Values with a common prefix are sorted by their remainder, so binary search narrows the range.
value_id value_space::extended(const prefix_range& from, std::string_view suffix) {
  const auto first = observed_.begin() + from.first;
  const auto last = observed_.begin() + from.last;
  const auto part = [&](std::string_view value) { return value.substr(from.length, suffix.size()); };
  const auto low =
      std::lower_bound(first, last, suffix,
                       [&](std::string_view value, std::string_view needle) { return part(value) < needle; });
  if (low == last || part(*low) != suffix)
    return unobservable;
  const auto high = std::upper_bound(low, last, suffix, [&](std::string_view needle, std::string_view value) {
    return needle < part(value);
  });
  const prefix_range to{static_cast<std::uint32_t>(low - observed_.begin()),
                        static_cast<std::uint32_t>(high - observed_.begin()),
                        static_cast<std::uint32_t>(from.length + suffix.size())};
  const auto [entry, inserted] =
      ids_.try_emplace(std::uint64_t{to.first} << 32U | to.length, static_cast<value_id>(prefixes_.size()));
  if (inserted)
    prefixes_.push_back(to);
  return entry->second;
}

} // namespace troupe::history
