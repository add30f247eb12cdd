#pragma once
// What CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE do on each node.

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

/// The longest CLIENT PAUSE, which keeps its deadline from overflowing.
inline constexpr std::int64_t max_pause_ms = std::int64_t{1} << 50;

/// Runs the operation on this node's clients.
/// @param caller  null if it is a client of another node
cluster::client_result run_client_operation(server_state& server, const cluster::client_operation& operation,
                                            connection* caller);

/// Runs the operation here and on all responsive peers. The client's next command waits for the reply.
/// Unless `may_act_beyond_node`, it only reads this node, and refuses to change anything.
/// @param format  may be called later, while the client still exists
void run_on_all_nodes(local_context& ctx, cluster::client_operation operation, result_formatter format);

/// Like `run_on_all_nodes`, for an operation without a result. Replies OK only if every member has confirmed
/// it, and otherwise names the others in an error.
void confirm_on_all_nodes(local_context& ctx, cluster::client_operation operation);

} // namespace troupe::resp
