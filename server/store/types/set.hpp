#pragma once
// The Redis set type. See collections.hpp for the interface that all collections share.

#include "protocol/snapshot_format.hpp"
#include "server/store/types/boxed.hpp"
#include "server/store/types/listpack.hpp"
#include "server/store/types/member_map.hpp"

namespace troupe::store {

/// A packed set iterates in numeric order if it has only ever held integers (an intset), and otherwise in
/// insertion order. Views are valid until the next change.
class set {
  using table = member_map<unit>;

 public:
  static constexpr std::string_view type_name = "set";
  /// The default of `set-max-intset-entries` in Redis 7.0.
  static constexpr std::size_t max_intset_entries = 512;
  /// The defaults of `set-max-listpack-entries` and `set-max-listpack-value` in Redis 7.2.
  static constexpr std::size_t max_listpack_entries = 128;
  static constexpr std::size_t max_listpack_value = 64;

  std::size_t size() const { return table_ ? table_->size() : packed_.size(); }
  bool contains(std::string_view member) const {
    return table_ ? table_->contains(member) : packed_index(member) < packed_.size();
  }
  /// Precondition: rank < size().
  std::string_view at(std::size_t rank) const {
    return table_ ? entry_of(table_->entries().at(rank)) : packed_[rank];
  }
  /// Calls `callback` with each member, until it returns false.
  template <class F>
  void for_each_while(F callback) const {
    if (table_) {
      for (const auto& stored : table_->entries())
        if (!callback(entry_of(stored)))
          return;
    } else {
      for (std::size_t rank = 0; rank < packed_.size(); ++rank)
        if (!callback(packed_[rank]))
          return;
    }
  }
  template <class F>
  void for_each(F callback) const {
    for_each_while([&](std::string_view member) {
      callback(member);
      return true;
    });
  }

  /// Returns whether the member is new.
  bool put(std::string_view member);
  /// Returns whether the member existed.
  bool erase(std::string_view member);
  /// Precondition: rank < size().
  void erase_at(std::size_t rank);

  const table::member_tree* scan_index() const { return table_ ? &table_->entries() : nullptr; }
  static std::string_view entry_of(const table::member_tree::entry& stored) { return stored.key.view(); }
  listpack* packed_elements() { return table_ ? nullptr : &packed_; }
  std::size_t bytes() const { return table_ ? table_.heap_bytes + table_->bytes() : packed_.heap_bytes(); }
  std::size_t free_step();
  std::string_view encoding() const { return table_ ? "hashtable" : is_intset_ ? "intset" : "listpack"; }
  void write_header(std::string& out) const { write_text(out, encoding()); }
  void write(std::size_t index, std::string& out) const { write_text(out, at(index)); }
  void read_header(snapshot_parser& in);
  void read(snapshot_parser& in);

 private:
  /// Returns the size of the listpack if not found.
  std::size_t packed_index(std::string_view member) const;
  std::size_t intset_lower_bound(std::string_view integer) const;
  void convert_to_table();

  [[no_unique_address]] listpack packed_; ///< empty if there is a table. Its padding holds the next member.
  bool is_intset_ = true;
  boxed<table> table_;
};

} // namespace troupe::store
