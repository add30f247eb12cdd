#include "store/commands/sorted_ranges.hpp"

#include "store/numbers.hpp"

namespace troupe::kv {

sorted_range::sorted_range(const call& c, range_kind kind, std::size_t lower, std::size_t upper)
    : kind_(kind) {
  switch (kind) {
  case range_kind::by_rank:
    start_ = c.integer(lower);
    stop_ = c.integer(upper);
    break;
  case range_kind::by_score:
    lowest_score_ = score_edge(c[lower], false);
    highest_score_ = score_edge(c[upper], true);
    break;
  case range_kind::by_member:
    first_member_ = member_edge(c[lower], false);
    last_member_ = member_edge(c[upper], true);
    break;
  }
}

sorted_range::by_score sorted_range::score_edge(std::string_view word, bool is_upper) {
  const bool is_excluded = word.starts_with('(');
  const auto score = parse_loose_number(word.substr(is_excluded));
  if (!score)
    throw refusal{"ERR min or max is not a float"};
  return {*score, is_upper != is_excluded};
}

sorted_range::by_member sorted_range::member_edge(std::string_view word, bool is_upper) {
  if (word == "-" || word == "+")
    return {{}, false, word == "+"};
  if (!word.starts_with('(') && !word.starts_with('['))
    throw refusal{"ERR min or max not valid string range item"};
  return {word.substr(1), is_upper != word.starts_with('(')};
}

range sorted_range::ranks(const sorted_set& s) const {
  if (kind_ == range_kind::by_rank)
    return rank_range(start_, stop_, s.size());
  const auto [begin, end] = kind_ == range_kind::by_score
                                ? range{s.ranks().rank(lowest_score_), s.ranks().rank(highest_score_)}
                                : range{s.ranks().rank(first_member_), s.ranks().rank(last_member_)};
  return begin < end ? range{begin, end} : range{};
}

} // namespace troupe::kv
