#pragma once
// How the course replica stores a client's write in the log. Raft itself sees only bytes.

#include "protocol/client_messages.hpp"
#include "protocol/raft/entry.hpp"

#include <optional>

namespace troupe {

/// The request in the encoding of protocol/encoding.hpp.
raft::entry_data encode_request(const client_request& request);

/// Returns nullopt unless `data` is exactly one request with a command that is not empty.
std::optional<client_request> decode_request(const raft::entry_data& data);

/// Decodes the request in an entry. Returns nullopt for invalid data, and for Raft's own entries.
std::optional<client_request> decode_request(const raft::entry& entry);

} // namespace troupe
