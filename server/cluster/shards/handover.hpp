#pragma once
// The guards and effects of the entries in shard_changes.hpp, as a pure function. The store does to the keys
// what the result says. server/test/model/handover.py checks the same rules exhaustively.

#include "server/cluster/shards/shard_changes.hpp"

namespace troupe::cluster {

/// What must happen to the keys together with a transition.
enum class key_effect : std::uint8_t {
  none,
  restage,       ///< discard the staged keys, and then stage the chunk's
  stage,         ///< stage the chunk's keys
  clear_staging, ///< discard the staged keys
  publish,       ///< make the staged keys visible
  delete_slot,   ///< delete the keys of the outgoing slot
};

struct transition {
  shard_state next;
  key_effect effect = key_effect::none;
};

/// The reply to an entry whose guard has failed.
struct refusal {
  std::string message; ///< one line that begins with its code
};

/// @param state  default-constructed before the first `enable_slots`, whose other guard, an empty keyspace,
///   the store checks
/// @param index, time  of the entry; a caller that only tests the guard needs neither
std::variant<transition, refusal> apply_change(const shard_state& state, const shard_change& change,
                                               log_index index = {}, wall_time time = {});

/// Why `leave_cluster` would fail in this state, if it would.
std::optional<refusal> find_reason_to_stay(const shard_state& state);

/// Why two shards cannot meet. A shard's own nodes are not in its state, so the proposer of `add_shard`
/// checks them.
refusal shared_node_name(std::string_view node, std::string_view shard, std::string_view other_shard);

/// Whether a decoded change may be applied: its slots and tables are in range.
bool is_valid(const shard_change& change);

} // namespace troupe::cluster
