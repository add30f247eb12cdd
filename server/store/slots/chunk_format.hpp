#pragma once
// The `data` of an `import_chunk`, in the numbers and strings of protocol/snapshot_format.hpp:
//
//   chunk  = piece*
//   piece  = 1 if it ends its record, else 0; a string with bytes of the record
//   record = type, key, expiry time or 0, value as in value_format.hpp
//          | "none", key
//
// Only the last piece of a chunk can leave its record open. Times are in the source's log time.

#include <string_view>

namespace troupe::store {

/// The type in the record of a key that has gone since the previous round.
inline constexpr std::string_view removed_key_type = "none";

} // namespace troupe::store
