#pragma once
// Reads a stream without DUMP, which Troupe refuses for some streams; see server/store/rdb/unportable.hpp.

#include "server/admin/admin_client.hpp"
#include "server/store/types/stream.hpp"

namespace troupe::admin {

/// Builds the stream from XINFO STREAM FULL of a Troupe. Its times are Unix times. Returns nullopt for an
/// error reply, as when the key is no stream. Throws a std::runtime_error if the reply is malformed.
std::optional<store::stream> read_stream_info(admin_client& server, const std::string& key);

} // namespace troupe::admin
