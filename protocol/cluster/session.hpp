#pragma once
// Per-session sequence numbers ensure that writes apply once and in order despite retransmission (thesis
// 6.3).

#include "protocol/client_messages.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::cluster {

/// `.nth 17 SET colour blue` is the 17th write of its session.
troupe::command with_sequence(std::uint64_t sequence, const troupe::command& cmd);
/// Returns nullopt if the command has no sequence number.
std::optional<std::uint64_t> sequence_of(const troupe::command& cmd);
/// Precondition: the command has a sequence number.
troupe::command without_sequence(const troupe::command& cmd);

/// The session prefix of a client id, fixed for one incarnation of a node: `x7Gq_0aZ` in `x7Gq_0aZ/12`.
inline std::string_view session_of(std::string_view client) { return client.substr(0, client.find('/')); }
inline std::string_view session_of(const request_id& id) { return session_of(std::string_view(id.client)); }

/// The first id for a node's requests to its peers. A peer may respond to a request from before a
/// restart, so each session uses its own pseudo-random range. From 1 to 2^52, which JSON represents exactly.
std::uint64_t initial_request_id(std::string_view session);

} // namespace troupe::cluster
