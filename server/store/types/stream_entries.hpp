#pragma once
// The entries of a stream, packed into a quicklist.

#include "server/store/types/quicklist.hpp"
#include "server/store/types/stream_id.hpp"

namespace troupe::store {

/// Reads the alternating fields and values of an entry, each prefixed with its varint length.
class stream_fields {
 public:
  explicit stream_fields(std::string_view packed) : rest_(packed) {}
  bool empty() const { return rest_.empty(); }
  /// Consumes the next string. Precondition: !empty().
  std::string_view next();
  /// The number of remaining strings. O(n).
  std::size_t count() const;
  /// The packed size of the remaining strings.
  std::size_t packed_size() const { return rest_.size(); }

 private:
  std::string_view rest_;
};

/// A view of an entry, valid until the entries change.
struct stream_entry {
  stream_id id;
  stream_fields fields;
};

/// Entries in ID order. Each is one element: the two varints of its ID, followed by its fields.
class stream_entries {
 public:
  std::size_t size() const { return elements_.size(); }
  bool empty() const { return elements_.empty(); }
  /// Precondition: rank < size().
  stream_entry at(std::size_t rank) const { return unpack(elements_.at(rank)); }
  /// The number of entries with a smaller ID.
  std::size_t rank(stream_id id) const;
  std::optional<stream_entry> find(stream_id id) const;

  /// Precondition: the ID is greater than all others.
  void append(stream_id id, std::span<const std::string_view> fields);
  /// The same for an entry that is already an element.
  void append_packed(std::string_view element) { elements_.insert(size(), element); }
  /// Returns whether the entry existed.
  bool erase(stream_id id);
  /// See quicklist::trim_front.
  stream_entries trim_front(std::size_t count);

  std::size_t bytes() const { return elements_.bytes(); }
  std::size_t free_step() { return elements_.free_step(); }

 private:
  static stream_entry unpack(std::string_view element);

  quicklist elements_;
};

} // namespace troupe::store
