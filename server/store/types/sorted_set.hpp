#pragma once
// The Redis sorted set type. See collections.hpp for the interface that all collections share.

#include "protocol/snapshot_format.hpp"
#include "server/store/types/boxed.hpp"
#include "server/store/types/listpack.hpp"
#include "server/store/types/member_map.hpp"

#include <functional>
#include <vector>

namespace troupe::store {

/// A view of a sorted set element, ordered by score and then lexicographically.
struct scored_member {
  double score;
  std::string_view member;

  friend auto operator<=>(const scored_member&, const scored_member&) = default;
};

/// Views are valid until the next change.
class sorted_set {
  using score_map = member_map<double>;

 public:
  static constexpr std::string_view type_name = "zset";
  /// The defaults of `zset-max-listpack-entries` and `zset-max-listpack-value` in Redis 7.0.
  static constexpr std::size_t max_listpack_entries = 128;
  static constexpr std::size_t max_listpack_value = 64;

  std::size_t size() const { return trees_ ? trees_->ranks.size() : packed_.size(); }
  std::optional<double> score(std::string_view member) const;
  bool contains(std::string_view member) const { return score(member).has_value(); }
  /// Precondition: the member exists.
  std::size_t rank(std::string_view member) const;
  /// The number of elements less than `bound`, which is any type comparable with `scored_member`.
  template <class Bound>
  std::size_t count_less(const Bound& bound) const {
    if (trees_)
      return trees_->ranks.rank(bound);
    return packed_.partition_point([&](std::string_view element) { return unpack(element) < bound; });
  }
  /// Precondition: rank < size().
  scored_member at(std::size_t rank) const {
    return trees_ ? trees_->ranks.at(rank).key.view() : unpack(packed_[rank]);
  }
  /// Calls `callback` with `count` elements, from the rank `first` upwards or downwards.
  template <class F>
  void for_each(std::size_t first, std::size_t count, bool is_reversed, F callback) const {
    if (trees_) {
      for (auto next = trees_->ranks.iterator_at(first); count > 0; --count, is_reversed ? --next : ++next)
        callback(next->key.view());
    } else {
      for (std::size_t n = 0; n < count; ++n)
        callback(at(is_reversed ? first - n : first + n));
    }
  }
  template <class F>
  void for_each(F callback) const {
    for_each(0, size(), false, callback);
  }

  /// Returns whether the member is new. Precondition: the score is not NaN.
  bool put(std::string_view member, double score);
  /// Returns whether the member existed.
  bool erase(std::string_view member);
  /// Precondition: rank < size().
  void erase_at(std::size_t rank);
  /// Erases `count` elements from the rank `first`. Returns nodes that are only good for lazy freeing.
  /// @param poll  is called for each step. If it throws, the set is valid, and may have lost part of the
  /// range
  sorted_set erase_range(std::size_t first, std::size_t count, const std::function<void()>& poll);

  const score_map::member_tree* scan_index() const { return trees_ ? &trees_->scores.entries() : nullptr; }
  static scored_member entry_of(const score_map::member_tree::entry& stored) {
    return {stored.value, stored.key.view()};
  }
  listpack* packed_elements() { return trees_ ? nullptr : &packed_; }
  std::size_t bytes() const;
  std::size_t free_step();
  std::string_view encoding() const { return trees_ ? "skiplist" : "listpack"; }
  void write_header(std::string& out) const { write_text(out, encoding()); }
  void write(std::size_t index, std::string& out) const;
  void read_header(snapshot_parser& in);
  void read(snapshot_parser& in);
  /// Members that have a rank, but cannot be looked up yet.
  using member_run = std::vector<score_map::member_tree::entry>;
  /// Like `read`, but faster for a large set, which is not valid until its last member is loaded.
  void load(snapshot_parser& in, member_run& run, bool is_last);

 private:
  struct rank_key {
    double score;
    compact_string member;

    scored_member view() const { return {score, member.view()}; }
    friend auto operator<=>(const rank_key& a, const rank_key& b) { return a.view() <=> b.view(); }
    template <class Bound>
    friend auto operator<=>(const rank_key& key, const Bound& bound) {
      return key.view() <=> bound;
    }
  };
  struct trees {
    tree<rank_key, unit> ranks;
    score_map scores;

    bool put(std::string_view member, double score);
    bool erase(std::string_view member);
  };

  /// A listpack element is the bytes of the score, followed by the member.
  static scored_member unpack(std::string_view element) {
    double score = 0;
    std::memcpy(&score, element.data(), sizeof(score));
    element.remove_prefix(sizeof(score));
    return {score, element};
  }
  /// Returns the size of the listpack if not found.
  std::size_t packed_index(std::string_view member) const { return packed_.find(member, 1, sizeof(double)); }
  void insert_packed(const scored_member& element);
  void convert_to_trees();
  sorted_set rebuild_without(std::size_t first, std::size_t count, const std::function<void()>& poll);

  listpack packed_; ///< in rank order; empty if there are trees
  boxed<trees> trees_;
};

} // namespace troupe::store
