#pragma once
// How a replica stores a write in the log. Raft itself sees only bytes.

#include "protocol/node_messages.hpp"
#include "protocol/raft/entry.hpp"

#include <optional>

namespace troupe {

/// The request in the encoding of protocol/encoding.hpp.
raft::entry_data encode_request(const client_request& request);
/// The same, followed by the sequence if it has one.
raft::entry_data encode_node_request(const node_request& request);

/// Returns nullopt unless `data` is exactly one request with a command that is not empty.
std::optional<node_request> decode_node_request(const raft::entry_data& data);
/// The same, but without the sequence. It returns nullopt for an administrative command.
std::optional<client_request> decode_request(const raft::entry_data& data);

/// These decode the request in an entry. They return nullopt for invalid data, and for other entries.
std::optional<node_request> decode_node_request(const raft::entry& entry);
std::optional<client_request> decode_request(const raft::entry& entry);

/// These two make entries that no request can be mistaken for.
raft::entry_data encode_open_session(const open_session& request);
raft::entry_data encode_admit_member(const admit_member& join);
/// These return nullopt for any other data.
std::optional<admit_member> decode_admit_member(const raft::entry_data& data);
std::optional<open_session> decode_open_session(const raft::entry_data& data);
std::optional<open_session> decode_open_session(const raft::entry& entry);

} // namespace troupe
