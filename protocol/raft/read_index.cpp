// Linearizable reads without a log entry: ReadIndex (section 8, thesis 6.4) and leases (thesis 6.4.1).

#include "protocol/raft/core.hpp"

#include <limits>

namespace troupe::raft {

void core::handle(read_index& in) {
  auto* state = std::get_if<leader>(&role_);
  for (const auto id : in.ids) {
    if (!state) {
      effects_.rejected_reads.push_back({id, reject_reason::not_leader});
    } else if (state->pending_reads.size() >= options_.max_pending_reads) {
      state->backpressure_active = true;
      effects_.rejected_reads.push_back({id, reject_reason::busy});
    } else {
      // Only responses to messages sent after the read arrived can confirm leadership.
      state->pending_reads.push_back({id, state->next_sequence});
    }
  }
}

bool core::is_sole_voter() const { return is_voter() && quorum() == 1; }

/// The lease starts when the acknowledged messages were sent. Each follower's stickiness period starts later,
/// on receipt, and so outlasts the lease.
instant core::lease_until() const {
  const auto* state = as_leader();
  constexpr instant expired{duration::min() / 2};
  if (!state || state->lease_revoked)
    return expired;
  if (is_sole_voter()) // no other replica can be elected, regardless of clocks
    return now_ + std::max(options_.lease, options_.heartbeat_interval);
  if (options_.lease == duration::zero())
    return expired;
  const auto confirmed = [&](const progress& peer) {
    return peer.acked_sequence.value ? peer.acked_sent_at : expired;
  };
  return quorum_value(now_, confirmed) + options_.lease;
}

/// Releases the reads confirmed by the lease or a ReadIndex round, and starts a round for the rest. Reads
/// wait until an entry of this term commits, because the commit index may be stale until then (section 8).
void core::serve_reads() {
  auto& state = leader_state();
  if (state.pending_reads.empty() || commit_ < state.term_start)
    return;
  const auto lease = lease_until();
  constexpr sequence_number max_sequence{std::numeric_limits<std::uint64_t>::max()};
  const auto confirmed = quorum_value(max_sequence, [](const progress& peer) { return peer.acked_sequence; });

  while (!state.pending_reads.empty() &&
         (now_ < lease || state.pending_reads.front().min_sequence <= confirmed)) {
    const bool by_lease = now_ < lease;
    effects_.ready_reads.push_back({state.pending_reads.front().id, by_lease ? lease : never});
    state.pending_reads.pop_front();
  }
  if (state.read_round && *state.read_round <= confirmed)
    state.read_round.reset();
  // One round confirms all reads that are pending now.
  if (state.pending_reads.empty())
    state.read_round.reset();
  else if (!state.read_round)
    state.read_round = state.next_sequence;
}

void core::reject_reads(reject_reason reason) {
  for (const auto& read : leader_state().pending_reads)
    effects_.rejected_reads.push_back({read.id, reason});
  leader_state().pending_reads.clear();
}

} // namespace troupe::raft
