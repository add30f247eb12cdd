#include "actors/state/reply_cache_policy.hpp"

#include "protocol/request_entry.hpp"

#include <fmt/format.h>

namespace troupe::actors {

/// The leader also replies for entries of earlier leaders, whose clients are still waiting. A duplicate entry
/// gets no reply unless the client retried on this replica.
void reply_cache_policy::apply(const raft::entry& entry, bool should_reply) {
  const auto write = decode_request(entry);
  if (!write)
    return;
  should_reply = should_reply && (!state_.find_applied(write->id) || router_->is_proposed(write->id));
  auto result = state_.apply(write->command, {entry.index, entry.term, entry.time, write->id});
  if (should_reply)
    router_->reply(client_ok{write->id, std::move(result)});
}

client_reply reply_cache_policy::read(const routed_request& request) {
  return client_ok{request.id, state_.read(request.command, {})};
}

bool reply_cache_policy::reply_to_duplicate(const routed_request& write) {
  const auto* const applied = state_.find_applied(write.id);
  if (applied)
    router_->reply(client_ok{write.id, applied->reply});
  return applied != nullptr;
}

/// The client may also have sent the write to another leader, and its reply may have left the cache since.
bool reply_cache_policy::is_retry_unsafe(const request_id& id, log_index proposed_after) const {
  return router_->progress().applied() >= proposed_after + exactly_once::max_cached_per_client &&
         !state_.find_applied(id) && state_.may_have_evicted(id);
}

void reply_cache_policy::on_role_changed() {
  if (const auto& [role, term, leader] = router_->soft_state();
      role == raft::role_kind::follower && leader != no_replica)
    router_->log(log_level::info, fmt::format("term {}: the leader is {}", term.value, to_string(leader)));
}

} // namespace troupe::actors
