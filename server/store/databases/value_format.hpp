#pragma once
// The format of a value in snapshots and in the chunks of a slot: a header, and then its members. Those of a
// string are its bytes, so that a large one is not held twice.

#include "protocol/snapshot_format.hpp"
#include "server/store/databases/item.hpp"

namespace troupe::store {

/// Writes a value in parts. The value must outlive it, and must not change.
class value_serializer {
 public:
  explicit value_serializer(value_view source) : value_(source) {}

  /// Appends at least one member, and stops once `out` has `end` bytes. Returns whether the value is
  /// complete.
  bool write(std::string& out, std::size_t end);

 private:
  bool write_part(const byte_view& str, std::string& out, std::size_t end);
  bool write_part(const stream& source, std::string& out, std::size_t end);
  template <class Collection>
  bool write_part(const Collection& collection, std::string& out, std::size_t end);

  value_view value_;
  std::size_t offset_ = 0;                ///< the next member
  stream::snapshot_cursor stream_cursor_; ///< the next record, if the value is a stream
};

/// Reads the length of a string.
inline std::uint64_t read_string_size(snapshot_parser& in) {
  return in.number(max_stored_string_bytes, "string too long");
}
/// Reads the number of members of a list, a hash, a set or a sorted set.
std::uint64_t read_collection_size(snapshot_parser& in);

/// Returns the number of members that follow. Precondition: `target` is fresh from `make_value`.
std::uint64_t read_value_header(value& target, snapshot_parser& in);
/// Adds one member, or the available bytes of a string. Returns how many members that were: 0 if the parser
/// has stopped. Precondition: members_left > 0.
std::uint64_t read_value_members(value& target, snapshot_parser& in, std::uint64_t members_left);

} // namespace troupe::store
