#pragma once
// The operations that only a shard executes. Each throws `command_error` instead of replying with an error.

#include "server/cluster/log_payload.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

/// Makes the transition of handover.hpp, and does to the keys what it says. If its guard fails, nothing
/// changes. A chunk that is invalid or exceeds `maxmemory` ends the incoming move.
void apply_shard_change(keyspace_state& state, const cluster::shard_change& change);

void reply_with_slot(keyspace_state& state, const cluster::read_slot& op, reply& out);

} // namespace troupe::store
