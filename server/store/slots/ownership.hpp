#pragma once
// Decides whether a shard serves a request. The store asks at the request's position in the log, because a
// check on arrival would let a delayed write follow the handover of its slot.

#include "server/cluster/log_payload.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

using misdirection = std::optional<cluster::outcomes::misdirected>;

inline constexpr std::string_view select_error = "ERR SELECT is not allowed in cluster mode";

/// The slots that some commands use. A shard channel counts as a key.
struct request_slots {
  std::optional<cluster::hash_slot> slot; ///< of the first key
  bool is_crossed = false;                ///< another key is in another slot
  bool is_flush = false;                  ///< it writes to every slot of the shard

  void add_key(std::string_view key);
  /// Precondition: `validate_command` accepts the arguments.
  void add_command(const command_info& info, arg_span args);
};

/// Returns nullopt if the shard serves these slots. Precondition: they are not crossed.
misdirection find_misdirection(const cluster::shard_state& shard, const request_slots& used);

/// Checks the keys that an operation declares. Throws `command_error` if they are in several slots, or in
/// another database than 0. Precondition: the keyspace is a shard.
misdirection find_misdirection(const keyspace_data& state, cluster::database_index database,
                               const cluster::operation& op);

/// Precondition: `out` is empty.
void reply_misdirected(reply& out, cluster::outcomes::misdirected outcome);
/// What the leader logs instead of a request with scripts.
cluster::script_effects misdirected_script(cluster::outcomes::misdirected outcome);
/// The reverse; nullopt for any other script.
misdirection misdirection_of(const cluster::script_effects& script);

} // namespace troupe::store
