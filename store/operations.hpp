#pragma once
// Executes the keyspace operations of protocol/cluster/log_payload.hpp.

#include "protocol/cluster/log_payload.hpp"
#include "store/command_context.hpp"

namespace troupe::store {

/// Whether the operation cannot change any state, and so bypasses the log.
bool is_read_only(const cluster::operation& op);

/// Appends the operation's reply or error to `out`, and returns the outcome of a blocking command.
/// Precondition: all database indexes are valid.
blocking_state execute_operation(keyspace_state& state, cluster::database_index database,
                                 const cluster::operation& op, bool may_write, reply& out);

/// Whether the read would see a key that expires at or before `now`.
bool reads_expiring_key(const database& db, const cluster::operation& op, wall_time now);

} // namespace troupe::store
