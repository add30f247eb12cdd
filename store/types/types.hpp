#pragma once
// The collection types. They share an interface: `write` and `read` serialize one element for snapshots,
// `bytes` estimates heap usage, `free_step` frees incrementally, and `encoding` serves OBJECT ENCODING.

#include "protocol/snapshot_text.hpp"
#include "store/types/members.hpp"

#include <string>
#include <string_view>

namespace troupe::kv {

/// Maps fields to values.
class hash : public members<text> {
 public:
  static constexpr std::string_view type_name = "hash";

  std::string_view encoding() const;
  void write(std::size_t n, std::string& out) const;
  void read(snapshot_text& in);
};

class set : public members<nothing> {
 public:
  static constexpr std::string_view type_name = "set";

  std::string_view encoding() const;
  void write(std::size_t n, std::string& out) const;
  void read(snapshot_text& in);
};

class list {
 public:
  static constexpr std::string_view type_name = "list";
  using element_tree = tree<nothing, text>;

  std::size_t size() const { return all_.size(); }
  const element_tree& all() const { return all_; }
  std::string_view at(std::size_t n) const { return all_.at(n).value.view(); }

  void insert(std::size_t n, std::string_view element);
  void replace(std::size_t n, std::string_view element);
  void erase(std::size_t n);

  std::size_t bytes() const { return outside_bytes_ + size() * sizeof(text) * 3 / 2; }
  std::size_t shed() {
    return all_.shed([](text&) {});
  }
  std::string_view encoding() const { return "quicklist"; }
  void write(std::size_t n, std::string& out) const { write_text(out, at(n)); }
  void read(snapshot_text& in);

 private:
  element_tree all_;
  std::size_t outside_bytes_ = 0;
};

/// A sorted set element, ordered by score and then lexicographically.
struct ranked {
  double score;
  text member;

  friend bool operator==(const ranked&, const ranked&) = default;
  friend std::weak_ordering operator<=>(const ranked& a, const ranked& b) {
    return a.score < b.score   ? std::weak_ordering::less
           : a.score > b.score ? std::weak_ordering::greater
                               : a.member <=> b.member;
  }
};

class sorted_set {
 public:
  static constexpr std::string_view type_name = "zset";
  using rank_tree = tree<ranked, nothing>;

  std::size_t size() const { return ranks_.size(); }
  const rank_tree& ranks() const { return ranks_; }
  const members<double>& scores() const { return scores_; }
  /// Precondition: the member exists.
  std::size_t rank(std::string_view member) const;

  /// Returns whether the member is new. Precondition: the score is not NaN.
  bool put(std::string_view member, double score);
  bool erase(std::string_view member);

  std::size_t bytes() const;
  std::size_t shed();
  std::string_view encoding() const;
  void write(std::size_t n, std::string& out) const;
  void read(snapshot_text& in);

 private:
  rank_tree ranks_;
  members<double> scores_;
};

/// The hash-ordered tree that HSCAN, SSCAN and ZSCAN iterate over.
inline const auto& by_name(const hash& h) { return h.all(); }
inline const auto& by_name(const set& s) { return s.all(); }
inline const auto& by_name(const sorted_set& s) { return s.scores().all(); }

} // namespace troupe::kv
