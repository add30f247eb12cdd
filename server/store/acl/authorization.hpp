#pragma once
// Enforces permissions where a command runs, against the users at that position of the log.

#include "server/store/command_context.hpp"

namespace troupe::store {

/// Makes the following commands run as the caller. Throws NOAUTH if its user has been deleted, or its login
/// is outdated.
void authenticate(keyspace_state& state, cluster::caller caller);

/// Records the denial for ACL LOG, and throws NOPERM, unless the caller may run the command. A malformed
/// command passes, because `execute` rejects it. `steps_left` bounds matching the user's patterns.
void authorize(keyspace_state& state, arg_span args, cluster::denial_context context,
               std::uint64_t& steps_left);

/// For the CONFIG SETs of a transaction. Their node checks them against the same users, and replies.
bool may_change_settings(const keyspace_state& state, cluster::user_id user);

/// Adds to the `result::denials` of the current operation.
void record_denial(keyspace_state& state, const cluster::access_denied& denial);

/// Creates or modifies a user; see `apply_rules`. Throws `command_error`, and then changes nothing.
void set_user(keyspace_state& state, std::string_view name, arg_span rules);
/// Like `set_user`, for `requirepass`. An empty hash means `nopass`.
void set_default_password(keyspace_state& state, const std::string& hash);

} // namespace troupe::store
