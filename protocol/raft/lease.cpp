// On-demand leases (thesis 6.4.1). They rest on explicit promises instead of leader stickiness, so that a
// closed connection can end stickiness at once. See docs/design/reads.md.
//
// The core confirms no read by such a lease. It only tells its host when the lease ends.

#include "protocol/raft/core.hpp"

#include <algorithm>

namespace troupe::raft {

/// The requests are not retransmitted. If they get no response, a ReadIndex round confirms the read, without
/// a lease.
void core::handle(renew_lease& in) {
  if (!enqueue_read(in.id))
    return;
  auto& state = leader_state();
  if (options_.on_demand_lease == duration::zero() || state.lease_revoked || is_sole_voter())
    return;
  state.lease_round = raft::lease_round{in.id, state.next_sequence, now_, {self_}};
  for (const auto id : active_configuration().voters)
    if (id != self_)
      send_as_leader(id, lease_request{hard_state_.term, state.next_sequence});
  ++state.next_sequence;
}

/// The promise need not wait for the disk, because a restart renews it. The request may be stale, so it does
/// not reset the election timer.
void core::on_message(replica_id from, lease_request& message) {
  if (!observe_term(from, message.term) || known_leader() != from ||
      options_.promise_time <= duration::zero())
    return;
  promised_until_ = now_ + options_.promise_time;
  send(from, lease_promise{hard_state_.term, message.sequence});
}

/// The lease starts when the request was sent, and so before any of the promises.
void core::on_message(replica_id from, lease_promise& message) {
  if (!observe_term(from, message.term))
    return;
  auto* peer = find_progress(from);
  if (!peer)
    return;
  auto& state = leader_state();
  if (!state.lease_round || state.lease_round->sequence != message.sequence)
    return;
  peer->confirmed_sequence = std::max(peer->confirmed_sequence, message.sequence);
  state.lease_round->promised.insert(from);
  if (is_quorum(state.lease_round->promised))
    state.promised_lease = state.lease_round->sent_at + options_.on_demand_lease;
}

/// The end of the lease that this read has asked for, or `never` if it has got none. An earlier lease does
/// not count: the host can account for a suspension of the machine only from the time at which it asked.
instant core::renewed_lease_until(std::uint64_t read_id) const {
  const auto& round = std::get<leader>(role_).lease_round;
  if (!round || round->read_id != read_id || !is_quorum(round->promised))
    return never;
  const auto until = round->sent_at + options_.on_demand_lease;
  return now_ < until ? until : never;
}

/// Revokes the host's lease, of either kind, and ignores the promises that are on their way.
void core::end_lease() {
  auto& state = leader_state();
  state.lease_round.reset();
  state.promised_lease.reset();
  effects_.lease_expired = true;
}

} // namespace troupe::raft
