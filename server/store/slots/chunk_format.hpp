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
#include "server/store/types/member_format.hpp"

namespace troupe::store {

inline constexpr std::size_t max_chunk_bytes = 256 << 10;

/// The type in the record of a key that has gone since the previous round.
inline constexpr std::string_view removed_key_type = "none";

/// The earliest expiry time that the format can hold.
inline constexpr wall_time long_expired{1};

} // namespace troupe::store
