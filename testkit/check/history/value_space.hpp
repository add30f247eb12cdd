#pragma once
// Interns register values as small integers, merging those that the history cannot distinguish.

#include <cstdint>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace troupe::history {

/// Identifies a class of indistinguishable values.
using value_id = std::uint32_t;

/// Only observed values (get results and cas expectations) need distinct IDs, plus their prefixes if there
/// are appends. All other strings map to `unobservable`, which matches no observation and is unchanged by
/// appends. This bounds the number of states by the size of the history, however many strings the appends
/// could produce.
class value_space {
 public:
  static constexpr value_id unobservable = 0;

  /// @param observed  may contain duplicates; the strings must outlive this object
  /// @param has_appends  if false, prefixes get no IDs
  value_space(std::vector<std::string_view> observed, bool has_appends);

  value_id find(std::string_view value);
  value_id append(value_id to, std::string_view suffix);
  bool has_appends() const { return has_appends_; }

  /// The range [first, last) of sorted observed values that start with a given value (without appends: that
  /// equal it). If the value itself was observed, it comes first. Empty for `unobservable`.
  struct prefix_range {
    std::uint32_t first = 0;
    std::uint32_t last = 0;
    std::uint32_t length = 0; ///< prefix length in bytes
    bool contains(std::uint32_t observed) const { return first <= observed && observed < last; }
  };
  prefix_range extensions(value_id value) const {
    if (has_appends_)
      return prefixes_[value];
    if (value == unobservable)
      return {};
    return {value - 1, value, static_cast<std::uint32_t>(observed_[value - 1].size())};
  }
  std::size_t observed_count() const { return observed_.size(); }
  std::string_view observed(std::size_t index) const { return observed_[index]; }

 private:
  value_id extended(const prefix_range& from, std::string_view suffix);

  std::vector<std::string_view> observed_; ///< sorted, unique
  bool has_appends_;
  std::vector<prefix_range> prefixes_; ///< indexed by value_id; used only with appends
  std::unordered_map<std::uint64_t, value_id> ids_;
};

} // namespace troupe::history
