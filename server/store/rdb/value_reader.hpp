#pragma once
// Decodes one value, in any encoding that Redis or Valkey has written.

#include "server/store/databases/item.hpp"
#include "server/store/databases/unix_offset.hpp"
#include "server/store/rdb/format.hpp"
#include "server/store/rdb/input.hpp"
#include "server/store/rdb/packed.hpp"

namespace troupe::store::rdb {

/// A list, set, sorted set or hash without elements. Bugs in old versions of Redis have left such keys in
/// dump files, and Redis skips them when it loads one.
class empty_collection : public format_error {
 public:
  empty_collection() : format_error("the collection is empty") {}
};

/// Builds the value through the functions that commands use, so it has the same invariants. Expired hash
/// fields are kept. Throws as `input` does.
/// @param origin  decides what the type codes from 22 on mean
value read_value(input& in, type_code type, dialect origin, unix_offset offset);
stream read_stream(input& in, type_code type, unix_offset offset);
/// Reads what `write_active_times` has written.
void read_active_times(input& in, stream& target, unix_offset offset);

/// Decodes the name in a module's 64-bit type id.
std::string module_name(std::uint64_t id);

} // namespace troupe::store::rdb
