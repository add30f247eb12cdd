#pragma once
// The format of a value in snapshots and in the chunks of a slot: a header, and then its members. Those of a
// string are its bytes, so that a large one is not held twice.

#include "protocol/snapshot_format.hpp"
#include "server/store/databases/item.hpp"

namespace troupe::store {

/// Writes a value in parts. The value must outlive it, and must not change.
class value_serializer {
 public:
  explicit value_serializer(const value& source) : value_(&source) {}

  /// Appends at least one member, and stops once `out` has `end` bytes. Returns whether the value is
  /// complete.
  bool write(std::string& out, std::size_t end);

 private:
  bool write_part(const byte_string& str, std::string& out, std::size_t end);
  bool write_part(const stream& source, std::string& out, std::size_t end);
  template <class Collection>
  bool write_part(const Collection& collection, std::string& out, std::size_t end);

  const value* value_;
  std::size_t offset_ = 0;                ///< the next member
  stream::snapshot_cursor stream_cursor_; ///< the next record, if the value is a stream
};

/// Returns the number of members that follow. Precondition: `target` is fresh from `make_value`.
std::uint64_t read_value_header(value& target, snapshot_parser& in);
/// Adds one member, or the available bytes of a string. Returns how many members that were: 0 if the parser
/// has stopped. Precondition: members_left > 0.
std::uint64_t read_value_members(value& target, snapshot_parser& in, std::uint64_t members_left);

/// Checks the members of one value as `read_value_members` does, but keeps only the most recent ones. The
/// format is sorted, so that is enough, with one exception: it misses a member that a large sorted set has
/// twice, with scores far apart.
class value_verifier {
 public:
  /// What it keeps, in addition to the previous member and the current one.
  static constexpr std::size_t window_bytes = 128 << 10;

  /// As `read_value_members`. The target is then only good for further calls.
  std::uint64_t read_members(value& target, snapshot_parser& in, std::uint64_t members_left);

 private:
  template <class Collection>
  void read_member(Collection& target, snapshot_parser& in);
  void read_member(stream& target, snapshot_parser& in);

  std::size_t kept_bytes_ = 0;        ///< what was left when members were last dropped
  std::size_t dropped_consumers_ = 0; ///< see `stream::read`
};

} // namespace troupe::store
