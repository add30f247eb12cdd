#pragma once
// The entries in the log of a `troupe::node`. `decode_request` can read the writes among them too.
// request_entry.cpp implements both headers, because the formats must not be mistaken for each other.

#include "protocol/node_messages.hpp"
#include "protocol/raft/entry.hpp"

namespace troupe {

/// Like `encode_request`, followed by the sequence if the request has one.
raft::entry_data encode_node_request(const node_request& request);
/// These three make entries that no request can be mistaken for.
raft::entry_data encode_open_session(const open_session& request);
raft::entry_data encode_admit_member(const admit_member& join);
raft::entry_data encode_upgrade_entry(const upgrade_entry& entry);

/// These return nullopt for invalid data, and for any other kind of entry.
std::optional<node_request> decode_node_request(const raft::entry_data& data);
std::optional<node_request> decode_node_request(const raft::entry& entry);
std::optional<open_session> decode_open_session(const raft::entry_data& data);
std::optional<open_session> decode_open_session(const raft::entry& entry);
std::optional<admit_member> decode_admit_member(const raft::entry_data& data);
std::optional<upgrade_entry> decode_upgrade_entry(const raft::entry_data& data);
std::optional<upgrade_entry> decode_upgrade_entry(const raft::entry& entry);

/// Whether the entry has an administrative operation as version 1 of a node's directory stores it: as a
/// command with a flag. `decode_node_request` converts it.
bool has_version_1_operation(const raft::entry& entry);

} // namespace troupe
