#pragma once
// The streams that RDB cannot express for all of its readers. See server/docs/design/keyspace.md.

#include "server/store/types/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

namespace troupe::store::rdb {

/// A string of one of these sizes makes a listpack entry of 2^14 - 1, 2^21 - 1 or 2^28 - 1 bytes. Redis 8.8
/// and Valkey 9.1 end such an entry differently from their predecessors, and each side aborts on the other's
/// form. Only streams are affected, because all other types have an encoding without listpacks.
inline constexpr std::array<std::size_t, 3> unportable_sizes{16'378, 2'097'146, 268'435'450};

/// The size of the first field or value that has one of those sizes.
inline std::optional<std::size_t> find_unportable_size(stream_fields fields) {
  while (fields.packed_size() > unportable_sizes.front())
    if (const auto size = fields.next().size(); std::ranges::contains(unportable_sizes, size))
      return size;
  return std::nullopt;
}

inline std::optional<std::size_t> find_unportable_size(const stream& source) {
  for (std::size_t rank = 0; rank < source.entries().size(); ++rank)
    if (const auto size = find_unportable_size(source.entries().at(rank).fields))
      return size;
  return std::nullopt;
}

/// The refusal of such a stream, with the way out. It follows the name of the key.
inline std::string unportable_size_error(std::size_t size) {
  return fmt::format("is a stream with a field or value of {} bytes, and each RDB form of that crashes some "
                     "version of Redis and Valkey; copy it with troupe-admin import",
                     size);
}

} // namespace troupe::store::rdb
