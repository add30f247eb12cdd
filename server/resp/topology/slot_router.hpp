#pragma once
// Applies a shard's slot ownership to a node's clients. The store decides whether this shard serves a key,
// and this class redirects the client if it does not.

#include "server/resp/backend.hpp"
#include "server/resp/connection/gates.hpp"

namespace troupe::resp {

/// Whether the shard serves the slot, or will again if a move is cancelled.
bool keeps_slot(const cluster::shard_state& state, cluster::hash_slot slot);
/// Whether `keeps_slot` has become false for any slot. Either state may be null.
bool has_lost_slots(const cluster::shard_state* before, const cluster::shard_state* after);

class slot_router {
 public:
  explicit slot_router(server_state& server) : server_(server) {}

  /// MOVED, or CLUSTERDOWN if no owner is known. For a slot of this shard, MOVED makes the client retry.
  /// @param retries_here  see `outcomes::misdirected`
  std::string redirection(cluster::hash_slot slot, const connection& client, bool retries_here = false) const;

  /// Checks the commands whose slots the store cannot check: SSUBSCRIBE, and those that arrive before
  /// `enable_slots` is applied.
  verdict check(command_attempt& attempt) const;

  /// Ends the subscriptions and the tracking that depend on a slot that has left.
  void on_changed(shard_view_ptr view);
  /// Call once per second.
  void check_timeouts();
  /// How long the outgoing move has been in the `released` phase; 0 if no move is in that phase.
  monotonic_micros time_released() const;

 private:
  verdict check_shard_channels(command_attempt& attempt, const cluster::shard_state& state) const;

  server_state& server_;
  /// As of the last `shards_changed`. The node's status can be ahead of the responses, and skips states.
  cluster::shard_state_ptr state_;
  monotonic_micros released_at_{0};
};

} // namespace troupe::resp
