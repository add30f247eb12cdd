#pragma once
// The one place that decides whether an operation may run, against the users at its position in the log. See
// server/docs/design/clients.md.

#include "server/cluster/log_payload.hpp"
#include "server/store/acl/user_table.hpp"
#include "server/store/execution/command_context.hpp"

namespace troupe::store {

cluster::client_origin make_origin(cluster::caller caller, const command_info& command);
/// Records that the caller has caused the operation with this command. It must not be an internal operation.
void attribute(cluster::operation& op, cluster::caller caller, const command_info& command);

/// Throws NOAUTH if the caller's user has been deleted or its login is outdated, and NOPERM, which it also
/// records for ACL LOG, if the user lacks a permission. Otherwise the following commands run as the caller. A
/// malformed command passes, because `execute` rejects it.
/// @param steps_left  bounds matching the user's patterns
void authorize(keyspace_state& state, const cluster::operation& op, std::uint64_t& steps_left);
/// Like `authorize`, for one command of a transaction. An earlier one may have changed the user.
void authorize_queued(keyspace_state& state, cluster::user_id user, arg_span args, std::uint64_t& steps_left);
/// Whether `authorize` accepts an operation that has this origin and no keys.
bool is_permitted(const user_table& users, const cluster::operation_origin& origin);

/// For the CONFIG SETs of a transaction. Their node checks them against the same users, and replies.
bool may_change_settings(const keyspace_state& state, cluster::user_id user);

/// Adds to the `result::denials` of the current operation.
void record_denial(keyspace_state& state, const cluster::access_denied& denial);

/// Creates or modifies a user; see `apply_rules`. Throws `command_error`, and then changes nothing.
void set_user(keyspace_state& state, std::string_view name, arg_span rules);
/// Like `set_user`, for `requirepass`. An empty hash means `nopass`.
void set_default_password(keyspace_state& state, const std::string& hash);

} // namespace troupe::store
