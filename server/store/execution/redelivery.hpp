#pragma once
// The store's part of held pops: it holds what a pop removes, until a log entry confirms the delivery or
// returns the elements. See server/docs/design/clients.md.

#include "server/cluster/log_payload.hpp"
#include "server/store/execution/command_context.hpp"
#include "server/store/execution/savepoint.hpp"

namespace troupe::store {

/// Whether `redeliver-pops` covers the command.
bool is_holdable_pop(const command_info& command);
/// Whether the command is such a pop, and all its keys match the patterns.
bool is_always_held(const command_info& command, arg_span args, std::string_view patterns);

/// Call just before popping up to `count` elements of a list or a sorted set. If the command is a blocking
/// one or the key matches, and the command is in no script or transaction, this holds a copy of them, and the
/// outcome becomes `pop_held`.
void hold_pop(command_context& ctx, std::string_view key, pop_end end, std::size_t count);

/// Gives the held elements of a key its new expiry time, unless they have expired already. Call before
/// changing the key. Precondition: the key exists.
void set_held_expiry(command_context& ctx, std::string_view key, wall_time expires_at);

/// Whether a held pop returns although its client may have the reply, because its key matches
/// `redeliver-pops`. Any other pop returns only at the request of the node that owes the reply.
bool is_redelivered(const keyspace_metadata& state, const held_pop& pop);

/// Confirms and returns pops. Skips the pops that are no longer held.
void settle(keyspace_data& state, const cluster::settle_pops& op);

/// While it exists, no pop is held, and the elements that may be redelivered are back in their keys. A view
/// that is opened meanwhile keeps them.
class provisional_return {
 public:
  explicit provisional_return(keyspace_data& state);

 private:
  std::optional<savepoint> before_; ///< empty if nothing is held
};

} // namespace troupe::store
