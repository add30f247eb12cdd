#pragma once
// The Redis hash type. See collections.hpp for the interface that all collections share.

#include "protocol/snapshot_format.hpp"
#include "store/types/boxed.hpp"
#include "store/types/listpack.hpp"
#include "store/types/member_map.hpp"

namespace troupe::store {

/// Maps fields to values. A packed hash iterates in insertion order. Views are valid until the next change.
class hash {
  using table = member_map<compact_string>;

 public:
  static constexpr std::string_view type_name = "hash";
  /// The defaults of `hash-max-listpack-entries` and `hash-max-listpack-value` in Redis 7.0.
  static constexpr std::size_t max_listpack_entries = 512;
  static constexpr std::size_t max_listpack_value = 64;

  struct entry {
    std::string_view field;
    std::string_view value;
  };

  std::size_t size() const { return table_ ? table_->size() : packed_.size() / stride; }
  std::optional<std::string_view> find(std::string_view field) const;
  bool contains(std::string_view field) const { return find(field).has_value(); }
  /// Precondition: rank < size().
  entry at(std::size_t rank) const;
  template <class F>
  void for_each(F callback) const {
    if (table_)
      for (const auto& stored : table_->entries())
        callback(entry_of(stored));
    else
      for (std::size_t rank = 0; rank < size(); ++rank)
        callback(at(rank));
  }

  /// Inserts or overwrites. Returns whether the field is new.
  bool put(std::string_view field, std::string_view value);
  /// Returns whether the field existed.
  bool erase(std::string_view field);

  const table::member_tree* scan_index() const { return table_ ? &table_->entries() : nullptr; }
  static entry entry_of(const table::member_tree::entry& stored) {
    return {stored.key.view(), stored.value.view()};
  }
  std::size_t search_length() const { return packed_.size() / stride; }
  std::size_t bytes() const { return table_ ? table_.heap_bytes + table_->bytes() : packed_.heap_bytes(); }
  std::size_t free_step();
  std::string_view encoding() const { return table_ ? "hashtable" : "listpack"; }
  void write_header(std::string& out) const { write_text(out, encoding()); }
  void write(std::size_t index, std::string& out) const;
  void read_header(snapshot_parser& in);
  void read(snapshot_parser& in);

 private:
  static constexpr std::size_t stride = 2; ///< listpack elements per field: its name, then its value
  static_assert((max_listpack_entries * stride - 1) * max_listpack_value <= listpack::max_offset);

  void convert_to_table();

  listpack packed_; ///< empty if there is a table
  boxed<table> table_;
};

} // namespace troupe::store
