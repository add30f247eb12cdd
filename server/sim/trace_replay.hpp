#pragma once
// Checks the replies in a server's trace by replaying the log entries in it.

#include "server/cluster/log_payload.hpp"
#include "testkit/check/trace/client_history.hpp"
#include "testkit/trace/reader.hpp"

namespace troupe::trace {

/// A `log_replay`. Returns one message per mismatching reply.
/// @param observed  the result of `history_of(timeline)`
std::vector<std::string> replay_server_log(const timeline& timeline, const client_history& observed);

/// Recovers an operation from its JSON form. Missing and malformed fields get their default values. Returns
/// nullopt for an unknown `type`.
std::optional<cluster::operation> read_operation(const value& object);

} // namespace troupe::trace
