#pragma once
// The commands whose replies come later: from the router, or from the other nodes.

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

// ---- for the current command

/// Submits a store command as it is.
void submit_command(server_state& server, connection& client, registered_command& command, arg_span args);
/// Submits an operation on the selected database. The store's reply becomes the current command's reply.
/// @param hook  modifies the reply; if it is set, input is paused until then
/// @param needs_status  the hook reads the node's status
void submit(local_context& ctx, cluster::operation operation, reply_hook hook = nullptr,
            bool needs_status = false);
/// For use in a `reply_hook`: discards the reply, and submits this operation instead.
void resubmit(backend& node, connection& client, cluster::operation operation, reply_hook hook);
/// Submits a read of which the client sees nothing. The command passes the gates again once `hook` has its
/// result.
verdict submit_query(command_attempt& attempt, cluster::operation read, reply_hook hook);
/// What this node needs to know about the commands inside the current script or transaction.
cluster::command_report wanted_report(server_state& server, const connection& client);
/// Defers the reply to the current command, and excludes it from the latency statistics.
cluster::request_key defer_reply(local_context& ctx);
/// Defers the reply to the current command, and pauses input, until `check` returns one.
void await_effect(local_context& ctx, effect_check check);
/// Submits an operation that only starts something. If that succeeds, `check` decides the reply.
void submit_and_await(local_context& ctx, cluster::operation operation, effect_check check);
/// Pauses input until the router has replied.
void submit_shard_command(local_context& ctx, decltype(shard_request::command) command);
/// Sends a dump file as the reply to the current command, and then closes the connection.
void begin_export(local_context& ctx, export_request wanted);

// ---- events

void on_reply(server_state& server, connection& client, std::uint64_t ticket, cluster::typed_reply reply);
/// See `keyspace_activity`.
void on_activity(server_state& server, connection& client, std::uint64_t ticket,
                 const std::vector<store::event>& events);
/// See `request_blocked`.
void on_blocked(server_state& server, connection& client);
/// See `request_abandoned`. As in Redis, the commands behind a blocked one do not run.
/// @param runs_rest  the client has left, and the command would not have blocked
void on_abandoned(connection& client, std::uint64_t ticket, bool runs_rest);
void on_export_chunk(server_state& server, connection& client, const export_chunk& chunk);
/// Sends the replies that `await_effect` has deferred, and that are known now.
void check_awaited_effects(server_state& server);
/// Fills the oldest gap in the client's `partial_reply`.
void on_peer_result(server_state& server, connection& client, cluster::client_result result);

} // namespace troupe::resp
