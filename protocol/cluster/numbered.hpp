#pragma once
// Writes get numbers so that each takes effect once, and in its order, however often it is handed in.

#include "protocol/client_messages.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::nodes {

/// `.nth 17 SET colour blue` is the 17th write of its session.
troupe::command with_number(std::uint64_t number, const troupe::command& c);
/// Nothing if the command has none.
std::optional<std::uint64_t> number_of(const troupe::command& c);
/// Precondition: it has one.
troupe::command without_number(const troupe::command& c);

/// What a server says in all its requests, from its start to its end: `x7Gq_0aZ` of `x7Gq_0aZ/12`.
inline std::string_view session_of(std::string_view client) { return client.substr(0, client.find('/')); }
inline std::string_view session_of(const request_id& id) { return session_of(std::string_view(id.client)); }

/// Where a server's counters for requests to its peers start. A peer may respond to a request from before a
/// restart, so each session uses its own pseudo-random range. From 1 to 2^52, which JSON represents exactly.
std::uint64_t initial_request_id(std::string_view session);

} // namespace troupe::nodes
