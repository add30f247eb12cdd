#pragma once
// Executes the keyspace operations of server/cluster/log_payload.hpp.

#include "server/cluster/log_payload.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

/// Whether the operation cannot change any state, and so bypasses the log.
bool is_read_only(const cluster::operation& op);

/// The trial of a write for which `needs_trial` holds. Returns an operation that has the same effects and
/// reply at this position of the log, but runs no Lua. If the write exceeds a limit, it is reverted, and the
/// operation only replies with the error.
cluster::operation evaluate_operation(keyspace_state& state, cluster::database_index database,
                                      cluster::operation op);

/// Appends the operation's reply or error to `out`, and returns the outcome of a blocking command.
/// Precondition: all database indexes are valid.
blocking_state execute_operation(keyspace_state& state, cluster::database_index database,
                                 const cluster::operation& op, bool may_write, reply& out);

} // namespace troupe::store
