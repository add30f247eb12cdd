#pragma once
// Executes the keyspace operations of server/cluster/log_payload.hpp.

#include "server/cluster/log_payload.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

/// Whether the operation cannot change any state, and so bypasses the log.
bool is_read_only(const cluster::operation& op);

/// Whether a write runs Lua, so that the leader must replace it with its effects.
bool needs_evaluation(const cluster::operation& op);

/// Executes a write for which `needs_evaluation` holds. Returns an operation that has the same effects and
/// reply at this position of the log, but runs no Lua.
cluster::operation evaluate_operation(keyspace_state& state, cluster::database_index database,
                                      cluster::operation op);

/// Appends the operation's reply or error to `out`, and returns the outcome of a blocking command.
/// Precondition: all database indexes are valid.
blocking_state execute_operation(keyspace_state& state, cluster::database_index database,
                                 const cluster::operation& op, bool may_write, reply& out);

/// Whether the read would see a key or hash field that expires at or before `now`.
bool reads_expiring_key(const keyspace_state& state, cluster::database_index database,
                        const cluster::operation& op, wall_time now);

} // namespace troupe::store
