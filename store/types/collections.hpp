#pragma once
// The collection types. They share an interface: `write` and `read` serialize one element for snapshots,
// `bytes` estimates heap usage, `free_step` frees incrementally, and `encoding` serves OBJECT ENCODING.

#include "protocol/snapshot_format.hpp"
#include "store/types/member_map.hpp"

#include <string>
#include <string_view>

namespace troupe::store {

/// Maps fields to values.
class hash : public member_map<compact_string> {
 public:
  static constexpr std::string_view type_name = "hash";

  std::string_view encoding() const;
  void write(std::size_t index, std::string& out) const;
  void read(snapshot_parser& in);
};

class set : public member_map<unit> {
 public:
  static constexpr std::string_view type_name = "set";

  std::string_view encoding() const;
  void write(std::size_t index, std::string& out) const;
  void read(snapshot_parser& in);
};

class list {
 public:
  static constexpr std::string_view type_name = "list";
  using element_tree = tree<unit, compact_string>;

  std::size_t size() const { return elements_.size(); }
  const element_tree& elements() const { return elements_; }
  std::string_view at(std::size_t index) const { return elements_.at(index).value.view(); }

  void insert(std::size_t index, std::string_view element);
  void replace(std::size_t index, std::string_view element);
  void erase(std::size_t index);

  std::size_t bytes() const { return heap_bytes_ + size() * sizeof(compact_string) * 3 / 2; }
  std::size_t free_step() {
    return elements_.free_step([](compact_string&) {});
  }
  std::string_view encoding() const { return "quicklist"; }
  void write(std::size_t index, std::string& out) const { write_text(out, at(index)); }
  void read(snapshot_parser& in);

 private:
  element_tree elements_;
  std::size_t heap_bytes_ = 0;
};

/// A sorted set element, ordered by score and then lexicographically.
struct scored_member {
  double score;
  compact_string member;

  friend bool operator==(const scored_member&, const scored_member&) = default;
  friend std::weak_ordering operator<=>(const scored_member& a, const scored_member& b) {
    return a.score < b.score   ? std::weak_ordering::less
           : a.score > b.score ? std::weak_ordering::greater
                               : a.member <=> b.member;
  }
};

class sorted_set {
 public:
  static constexpr std::string_view type_name = "zset";
  using rank_tree = tree<scored_member, unit>;

  std::size_t size() const { return ranks_.size(); }
  const rank_tree& ranks() const { return ranks_; }
  const member_map<double>& scores() const { return scores_; }
  /// Precondition: the member exists.
  std::size_t rank(std::string_view member) const;

  /// Returns whether the member is new. Precondition: the score is not NaN.
  bool put(std::string_view member, double score);
  bool erase(std::string_view member);

  std::size_t bytes() const;
  std::size_t free_step();
  std::string_view encoding() const;
  void write(std::size_t index, std::string& out) const;
  void read(snapshot_parser& in);

 private:
  rank_tree ranks_;
  member_map<double> scores_;
};

/// The hash-ordered tree that HSCAN, SSCAN and ZSCAN iterate over.
inline const auto& scan_index(const hash& collection) { return collection.entries(); }
inline const auto& scan_index(const set& collection) { return collection.entries(); }
inline const auto& scan_index(const sorted_set& collection) { return collection.scores().entries(); }

} // namespace troupe::store
