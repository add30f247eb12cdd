#pragma once
// What RESTORE and FUNCTION RESTORE share.

#include "server/store/rdb/payload.hpp"

namespace troupe::store {

/// Throws `command_error` unless the payload has a known version and the right checksum.
void check_payload_footer(std::string_view payload);

} // namespace troupe::store
