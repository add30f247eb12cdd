// Linearizable reads without a log entry: ReadIndex (section 8, thesis 6.4) and leases (thesis 6.4.1).

#include "protocol/raft/core.hpp"

#include <algorithm>
#include <limits>
#include <tuple>

namespace troupe::raft {

void core::handle(read_index& in) {
  for (const auto id : in.ids)
    enqueue_read(id);
  for (const auto& read : in.forwarded)
    if (is_confirmed_by_sender(read))
      effects_.ready_reads.push_back({read.id, never});
    else
      enqueue_read(read.id);
  if (const auto* const state = as_leader();
      state && !state->pending_reads.empty() && commit_ < state->term_start)
    decide(act::delays_read, {.kind = because::no_commit_in_term, .own_term = hard_state_.term});
}

/// Returns false if the read was rejected.
bool core::enqueue_read(std::uint64_t id) {
  auto* state = std::get_if<leader>(&role_);
  if (!state) {
    effects_.rejected_reads.push_back({id, reject_reason::not_leader});
    return false;
  }
  if (state->pending_reads.size() >= options_.max_pending_reads) {
    state->backpressure_active = true;
    effects_.rejected_reads.push_back({id, reject_reason::busy});
    return false;
  }
  // A later leader may already have acknowledged writes, without this one knowing. It would need the votes of
  // a majority, so a majority that still answers in this term rules it out. But an answer vouches only for
  // the time before it, so its request must be sent after the read has arrived. Drills:
  // section-8-partitioned-leader and pitfall-20-stale-read-confirmation.
  state->pending_reads.push_back({id, state->next_sequence});
  return true;
}

/// A request of this term proves as much as a response: after the read began, its sender had not helped to
/// elect a later leader. Nor has this leader. If the two are a quorum, no later leader existed at that
/// moment.
bool core::is_confirmed_by_sender(const forwarded_read& read) const {
  const auto* state = as_leader();
  return state && commit_ >= state->term_start && read.term == hard_state_.term &&
         is_quorum({self_, read.from});
}

bool core::is_sole_voter() const { return is_voter() && quorum() == 1; }

instant core::lease_until() const {
  const auto* state = as_leader();
  return state && state->promised_lease ? *state->promised_lease : standing_lease_until();
}

/// The lease that needs no `renew_lease`. It starts when the acknowledged messages were sent. Each follower's
/// stickiness period starts later, on receipt, and so outlasts the lease. Any majority includes one of those
/// followers or this leader, so nobody else is elected meanwhile, provided that the clocks advance at nearly
/// the same rate. Drills: thesis-6-4-1-lease and pitfall-21-late-acknowledgement.
///
/// The exception is a leadership transfer, whose vote requests override stickiness. The leader therefore
/// gives up its lease for the rest of the term when it begins one. Drill: thesis-6-4-1-transfer-ends-lease.
instant core::standing_lease_until() const {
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

/// Releases the reads confirmed by the lease or a ReadIndex round, and starts a round for the rest.
///
/// A new leader has all committed entries, but does not know which they are: its predecessor may have replied
/// to a client, and crashed before it told anyone else. Reads therefore wait until an entry of this term
/// commits, which covers all of those (section 8). Drill: pitfall-19-no-read-before-no-op.
void core::serve_reads() {
  auto& state = leader_state();
  if (state.pending_reads.empty() || commit_ < state.term_start)
    return;
  const auto lease = standing_lease_until();
  constexpr sequence_number max_sequence{std::numeric_limits<std::uint64_t>::max()};
  const auto confirmed =
      quorum_value(max_sequence, [](const progress& peer) { return peer.confirmed_sequence; });

  while (!state.pending_reads.empty() &&
         (now_ < lease || state.pending_reads.front().min_sequence <= confirmed)) {
    const auto id = state.pending_reads.front().id;
    effects_.ready_reads.push_back({id, now_ < lease ? lease : renewed_lease_until(id)});
    state.pending_reads.pop_front();
  }
  if (state.pending_reads.empty())
    state.read_round.reset();
  else if (!state.read_round || state.read_round->sequence <= confirmed)
    start_read_round();
  else if (now_ >= state.read_round->retry_at)
    request_confirmations(state.followers.size());
}

void core::reject_reads(reject_reason reason) {
  for (const auto& read : leader_state().pending_reads)
    effects_.rejected_reads.push_back({read.id, reason});
  leader_state().pending_reads.clear();
}

// ---- ReadIndex rounds. See docs/design/reads.md.

/// One round confirms all reads that are pending now. If a voter might not understand `confirm_request`, the
/// replication policy sends appends instead.
void core::start_read_round() {
  auto& state = leader_state();
  state.read_round = raft::read_round{state.next_sequence};
  decide(act::delays_read, {.kind = because::leadership_unconfirmed});
  if (!std::ranges::includes(confirming_, active_configuration().voters))
    return;
  ++state.next_sequence; // a read that arrives from now on needs the next round
  request_confirmations(is_voter() ? quorum() - 1 : quorum());
}

/// Prefers the voters that responded last, because they are known to be alive. A snapshot in transit would
/// delay the request. Late acknowledgements do not matter here: they may only mean that a disk is slow.
void core::request_confirmations(std::size_t max_recipients) {
  auto& state = leader_state();
  auto& round = *state.read_round;
  std::vector<const progress*> recipients;
  for (const auto& peer : state.followers)
    if (active_configuration().is_voter(peer.id) && peer.confirmed_sequence < round.sequence)
      recipients.push_back(&peer);
  std::ranges::sort(recipients, std::greater{}, [this](const progress* peer) {
    return std::tuple{!disconnected_.contains(peer->id), peer->state != progress_state::snapshot,
                      peer->confirmed_sequence, peer->id};
  });
  recipients.resize(std::min(recipients.size(), max_recipients));
  for (const auto* peer : recipients)
    send_as_leader(peer->id, confirm_request{hard_state_.term, round.sequence});
  round.retry_at = now_ + options_.retry_min;
}

/// The reply need not wait for the disk, even if this term is not durable yet. A vote is sent only once its
/// term is durable, so no crash can have made this replica forget a vote in a later term. The request may be
/// stale, so it does not reset the election timer.
void core::on_message(replica_id from, confirm_request& message) {
  if (!observe_term(from, message.term))
    return reject_stale_leader(from, message.term);
  send(from, confirm_reply{hard_state_.term, message.sequence});
}

/// The sender's disk may hang, and it has not renewed leader stickiness. So the reply must not count for
/// CheckQuorum, the lease or the round-trip time.
void core::on_message(replica_id from, confirm_reply& message) {
  if (!observe_term(from, message.term))
    return;
  auto* peer = find_progress(from);
  if (!peer)
    return;
  if (const auto& round = leader_state().read_round; round && round->sequence == message.sequence)
    peer->confirmed_sequence = std::max(peer->confirmed_sequence, round->sequence);
}

} // namespace troupe::raft
