#pragma once
// Sorted set ranges: by rank, by score, or lexicographic (which assumes equal scores).

#include "store/commands/arguments.hpp"

namespace troupe::kv {

enum class range_kind : unsigned char { by_rank, by_score, by_member };

/// A parsed range. Parsing is separate from evaluation because Redis validates arguments before it looks up
/// the key.
class sorted_range {
 public:
  /// @param first  the argument position of the lower bound; the upper bound follows it
  sorted_range(const call& c, range_kind kind, std::size_t first) : sorted_range(c, kind, first, first + 1) {}
  sorted_range(const call& c, range_kind kind, std::size_t lower, std::size_t upper);

  range ranks(const sorted_set& s) const;

 private:
  /// A bound lies between members, so it never compares equal to one.
  struct by_score {
    double score = 0;
    bool is_behind = false; ///< whether the bound is after or before the members with this score

    friend std::partial_ordering operator<=>(const ranked& r, const by_score& edge) {
      return r.score != edge.score ? r.score <=> edge.score
             : edge.is_behind      ? std::partial_ordering::less
                                   : std::partial_ordering::greater;
    }
  };
  struct by_member {
    std::string_view member;
    bool is_behind = false;
    bool is_last = false; ///< `+`: after all members

    friend std::strong_ordering operator<=>(const ranked& r, const by_member& edge) {
      const auto order = edge.is_last ? std::strong_ordering::less : r.member.view() <=> edge.member;
      return order != 0 ? order : edge.is_behind ? std::strong_ordering::less : std::strong_ordering::greater;
    }
  };
  static by_score score_edge(std::string_view word, bool is_upper);
  static by_member member_edge(std::string_view word, bool is_upper);

  range_kind kind_;
  std::int64_t start_ = 0;
  std::int64_t stop_ = 0;
  by_score lowest_score_;
  by_score highest_score_;
  by_member first_member_;
  by_member last_member_;
};

} // namespace troupe::kv
