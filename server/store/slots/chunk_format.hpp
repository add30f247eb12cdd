#pragma once
// The `data` of an `import_chunk`, in the numbers and strings of protocol/snapshot_format.hpp:
//
//   chunk  = piece*
//   piece  = 1 if it ends its record, else 0; a string with bytes of the record
//   record = type, key, expiry time or 0, value as in value_format.hpp
//          | "none", key
//
// Only the last piece of a chunk can leave its record open. Times are in the source's log time.

#include "protocol/snapshot_format.hpp"
#include "protocol/types.hpp"
#include "server/cluster/versions.hpp"

namespace troupe::store {

inline constexpr std::size_t max_chunk_bytes = 256 << 10;

/// The type in the record of a key that has gone since the previous round.
inline constexpr std::string_view removed_key_type = "none";

/// The earliest expiry time that the format can hold.
inline constexpr wall_time long_expired{1};

inline void write_expiry(std::string& out, wall_time time) {
  write_number(out, time == max_wall_time ? 0 : static_cast<std::uint64_t>(time.ms));
}

inline wall_time read_expiry(snapshot_parser& in) {
  const auto ms = in.number(static_cast<std::uint64_t>(max_wall_time.ms) - 1);
  return ms == 0 ? max_wall_time : wall_time{static_cast<std::int64_t>(ms)};
}

} // namespace troupe::store
