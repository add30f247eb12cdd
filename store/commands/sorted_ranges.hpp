#pragma once
// Parts of sorted sets: by rank, by score, or by member where all scores are equal.

#include "store/commands/arguments.hpp"

namespace troupe::kv {

enum class range_kind : unsigned char { by_rank, by_score, by_member };

/// A part as a command describes it. The words are read before the key is looked up.
class sorted_range {
 public:
  /// @param first  the place of its lower end, which the upper one follows
  sorted_range(const call& c, range_kind kind, std::size_t first) : sorted_range(c, kind, first, first + 1) {}
  sorted_range(const call& c, range_kind kind, std::size_t lower, std::size_t upper);

  range ranks(const sorted_set& s) const;

 private:
  /// A place between members.
  struct by_score {
    double score = 0;
    bool is_behind = false; ///< the members with this score; else before them

    friend std::partial_ordering operator<=>(const ranked& r, const by_score& edge) {
      return r.score != edge.score ? r.score <=> edge.score
             : edge.is_behind      ? std::partial_ordering::less
                                   : std::partial_ordering::greater;
    }
  };
  struct by_member {
    std::string_view member;
    bool is_behind = false;
    bool is_last = false; ///< behind all members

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
