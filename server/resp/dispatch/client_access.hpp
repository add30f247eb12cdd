#pragma once
// All access checks of a connection. See server/docs/design/clients.md.

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

// ---- before a command

/// The gate: checks the login and its permissions, against current users where that is needed.
verdict check_access(command_attempt& attempt);
/// The gate that refuses a command with the flag `beyond_node`, unless `check_access` has had current users.
verdict require_current_users(command_attempt& attempt);

// ---- for commands

/// Returns false, and replies with an error, if the credentials are wrong.
bool authenticate(local_context& ctx, std::string_view name, std::string_view password);
/// Checks a local command of a transaction again. Returns false, and replies with an error, if it must not
/// run.
bool authorize_queued(local_context& ctx);
/// See `login::reset`.
void reset_login(connection& client);
/// Whether the current command has been checked against users that include every change that was
/// acknowledged before it arrived. If not, it must not act on other nodes.
bool may_act_beyond_node(const backend& node, const connection& client);
/// The error for a command that needed `may_act_beyond_node`.
std::string_view outdated_users_error(const backend& node);

// ---- from the router

/// A store command that has succeeded confirms the login, unless it was a stale read.
void confirm_login(backend& node, connection& client, std::uint64_t ticket, const pending_reply& pending,
                   const cluster::typed_reply& reply);
/// See `request_denied`.
void on_denied(server_state& server, connection& client, std::uint64_t ticket, cluster::access_denied denial);
/// Disconnects the client if its user is gone, or may no longer receive what it subscribes to.
void on_users_changed(server_state& server, connection& client);

} // namespace troupe::resp
