#pragma once
// All shards as one node knows them, and the CLUSTER commands that change them.

#include "server/cluster/request.hpp"
#include "server/cluster/shards/shard_messages.hpp"

namespace troupe::resp {

/// Immutable once the router has sent it.
struct shard_view {
  struct shard {
    std::string name;
    /// From the latest status, or else from the directory, without a leader and offline.
    std::vector<cluster::reported_node> nodes{};
    /// Null for this node's own shard while it has no name, and for another that has not reported yet.
    std::shared_ptr<const cluster::shard_status> status{};
    bool is_reachable = false; ///< its leader has reported recently; for the own shard, it has a leader
  };
  cluster::shard_state_ptr state; ///< this node's applied state; null until `enable_slots`
  std::vector<shard> shards{};    ///< this node's own shard, and then those of the directory

  /// Returns null if there is no such shard.
  const shard* find(std::string_view name) const {
    for (const auto& next : shards)
      if (next.name == name)
        return &next;
    return nullptr;
  }
};
using shard_view_ptr = std::shared_ptr<const shard_view>;

namespace shard_commands {

struct add_slots {
  std::vector<cluster::slot_range> ranges;
  TROUPE_CODED_FIELDS("add_slots", 1, ranges);
};

struct meet {
  std::string peer_address; ///< HOST:PORT
  TROUPE_CODED_FIELDS("meet", 2, peer_address);
};

struct forget {
  std::string shard;
  bool is_forced = false;
  TROUPE_CODED_FIELDS("forget", 3, shard, is_forced);
};

/// SETSLOT MIGRATING. The reply follows when the move has ended.
struct move_slot {
  cluster::hash_slot slot = 0;
  std::string target; ///< a shard
  TROUPE_CODED_FIELDS("move_slot", 4, slot, target);
};

/// SETSLOT NODE. Replies OK once this node's table names that owner, or an error if it does not soon.
struct await_owner {
  cluster::hash_slot slot = 0;
  std::string owner; ///< a shard
  TROUPE_CODED_FIELDS("await_owner", 5, slot, owner);
};

/// SETSLOT NODE FORCE and SETSLOT STABLE FORCE: the operator's decision on `shard_state::kept_copy`.
struct resolve_copy {
  cluster::hash_slot slot = 0;
  bool is_accepted = false; ///< otherwise it is discarded
  TROUPE_CODED_FIELDS("resolve_copy", 6, slot, is_accepted);
};

} // namespace shard_commands

/// The response is a `store_reply`, always and once. The front end has authorized the command.
struct shard_request {
  cluster::request_key key;
  std::variant<shard_commands::add_slots, shard_commands::meet, shard_commands::forget,
               shard_commands::move_slot, shard_commands::await_owner, shard_commands::resolve_copy>
      command;
  TROUPE_CODED_FIELDS("shard_request", 50, key, command);
};

/// The view as of this position among the responses. It precedes every reply that its `state` has produced.
struct shards_changed {
  shard_view_ptr view;
  TROUPE_CODED_FIELDS("shards_changed", 50);
};

} // namespace troupe::resp
