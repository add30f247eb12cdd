#pragma once
// How a replica stores a write in the log. Raft itself sees only bytes.

#include "protocol/client_messages.hpp"
#include "protocol/raft/entry.hpp"

#include <optional>

namespace troupe {

/// The request in the encoding of protocol/encoding.hpp.
raft::entry_data encode_request(const client_request& request);
/// Returns nullopt unless `data` is exactly one write with a command that is not empty.
std::optional<client_request> decode_request(const raft::entry_data& data);
/// The same for an entry. Also returns nullopt for one that has no data, such as a no-op.
std::optional<client_request> decode_request(const raft::entry& entry);

} // namespace troupe
