#pragma once
// What a shard's ownership of slots means for its clients. The store decides whether this shard serves a key.

#include "server/resp/node_status.hpp"

namespace troupe::resp {

/// Whether the shard serves the slot, or will again if a move is cancelled.
bool keeps_slot(const cluster::shard_state& state, cluster::hash_slot slot);
/// Whether `keeps_slot` has become false for any slot. Either state may be null.
bool has_lost_slots(const cluster::shard_state* before, const cluster::shard_state* after);

/// The outgoing move, if it is in the phase `released`. The state may be null.
const cluster::outgoing_move* released_move(const cluster::shard_state* state);

inline constexpr std::string_view unserved_slot_error = "CLUSTERDOWN Hash slot not served";

/// MOVED, or CLUSTERDOWN if no owner is known. For a slot of this shard, MOVED makes the client retry.
/// @param view  may be null
/// @param local_address  where the client has reached this node
/// @param retries_here  see `outcomes::misdirected`
std::string redirection(cluster::hash_slot slot, const shard_view* view, const cluster_status& status,
                        std::string_view local_address, bool retries_here = false);

} // namespace troupe::resp
