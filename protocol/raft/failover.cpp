// Replaces a leader that has crashed or stalled, in the cases that the election timeout detects late or
// never, and keeps one whose links are merely slow. See docs/design/raft.md and server/docs/design/links.md.

#include "protocol/raft/core.hpp"
#include "protocol/raft/membership_planner.hpp"

#include <algorithm>
#include <utility>

namespace troupe::raft {

// ---- closed connections

/// A closed connection is only a hint. The pre-vote succeeds if a majority has lost the leader, and the
/// replicas that are still connected keep refusing it.
void core::handle(connection_closed& in) {
  connections_.closed.insert(in.peer);
  // A lease relies on stickiness, and the leader may be alive and still hold one.
  const bool is_enabled = options_.failover_stagger > duration::zero() && options_.lease == duration::zero();
  if (!is_enabled || role() != role_kind::follower || known_leader() != in.peer)
    return;
  connections_.is_leader_lost = true;
  if (record_leader_disconnect() || !may_campaign() || stalls_.should_defer_campaign(now_))
    return;
  // The followers see a crash at the same moment, and would split the vote.
  constexpr int late_ranks = 20;
  const auto rank = (campaigns_late() ? late_ranks : 0) + (fitness_.must_hand_over ? late_ranks : 0) +
                    std::ranges::count_if(active_configuration().voters, [&](replica_id voter) {
                      return voter < self_ && voter != in.peer;
                    });
  const auto first_pre_vote_at = std::max(now_, promised_until_);
  election_deadline_ = std::min(election_deadline_, first_pre_vote_at + rank * options_.failover_stagger);
  if (now_ >= election_deadline_)
    start_pre_vote();
}

/// Returns whether the connection is flapping: it has closed recently, and the same leader came back.
bool core::record_leader_disconnect() {
  constexpr int quiet_timeouts = 10;
  const bool is_flapping =
      connections_.flapping_term == hard_state_.term && now_ < connections_.flapping_until;
  connections_.flapping_term = hard_state_.term;
  connections_.flapping_until = now_ + quiet_timeouts * options_.election_timeout_min;
  return is_flapping;
}

/// Called when this replica grants a pre-vote. If latency exceeds the stagger, pre-votes cross and all
/// succeed, so the replica with the shorter log or the higher id withdraws. It does so only just after the
/// leader was lost, or a peer that can send but not receive could postpone the election forever.
void core::yield_to_pre_candidate(replica_id from, const pre_vote_request& request) {
  if (!connections_.is_leader_lost || now_ >= sticks_until_ || role() == role_kind::candidate)
    return;
  const bool has_same_log = request.last_index == log_.last_index() && request.last_term == log_.last_term();
  const bool waits_for_others = campaigns_late() && role() == role_kind::follower;
  if (!active_configuration().is_voter(from) || (has_same_log && self_ < from && !waits_for_others))
    return;
  if (role() == role_kind::pre_candidate)
    role_ = follower{};
  restart_election_timer();
}

// ---- slow links

/// Only a complete message or a response renews the time limit, so a trickle cannot keep a leader in office.
void core::handle(link_progress& in) {
  const auto limit = link_progress::max_election_timeouts * options_.election_timeout_min;
  if (in.kind == progress_kind::reported) {
    auto* const peer = find_progress(in.peer);
    if (peer && now_ < std::max(peer->acked_sent_at, peer->matched_at) + limit)
      peer->reported_at = now_;
    return;
  }
  auto* const state = std::get_if<follower>(&role_);
  if (!state || state->leader != in.peer || now_ >= last_leader_contact() + limit)
    return;
  state->receiving_until = now_ + options_.election_timeout_min;
  restart_election_timer();
}

/// Whether this leader should step down because its entries do not get through, as behind a slow uplink. That
/// also completes a transfer that the backlog has held up.
bool core::should_abandon_backlog() {
  backlog_.track(stored_, commit_, now_);
  if (backlog_.deadline() == never)
    return false;
  const auto& state = leader_state();
  bool is_overdue = state.transfer && now_ >= state.transfer->deadline;
  if (now_ >= backlog_.deadline()) {
    is_overdue |= backlog_.is_lasting(state.uncommitted_bytes);
    backlog_.restart(stored_, now_);
  }
  return is_overdue && has_avoidable_backlog();
}

/// Whether this leader has a backlog that another one might not have.
bool core::has_avoidable_backlog() const {
  return backlog_.deadline() != never && as_leader()->uncommitted_bytes >= backlog_detector::min_bytes &&
         !is_backlog_mostly_one_entry() && have_followers_a_quorum();
}

void core::abandon_backlog() {
  effects_.stall = stall_kind::replication;
  backlog_.on_step_down(now_);
}

bool core::is_backlog_mostly_one_entry() const {
  for (auto index = commit_ + 1; index <= log_.last_index(); ++index)
    if (2 * log_.bytes_at(index) > as_leader()->uncommitted_bytes)
      return true;
  return false;
}

/// Whether the voters that respond could elect a leader, and commit, without this replica.
bool core::have_followers_a_quorum() const {
  std::set<replica_id> responsive;
  for (const auto& peer : as_leader()->followers)
    if (!connections_.closed.contains(peer.id) &&
        now_ < std::max(peer.last_contact(), peer.matched_at) + 2 * options_.election_timeout_max)
      responsive.insert(peer.id);
  return is_quorum(responsive);
}

// ---- fitness

/// An unfit replica may have won because it had the only complete log. It leads until a fit one has that too.
void core::hand_over_if_unfit() {
  auto& state = leader_state();
  state.is_stopgap &= fitness_.is_unfit;
  if (!(state.is_stopgap || fitness_.must_hand_over) || state.transfer || commit_ < state.term_start ||
      now_ < next_handover_at_)
    return;
  transfer_leadership handover{pick_transferee(*this, now_)};
  if (std::ranges::count(fitness_.successors, handover.to) == 0 ||
      find_progress(handover.to)->match < commit_)
    return;
  constexpr int timeouts_between_attempts = 10; // each attempt holds up the writes
  next_handover_at_ = now_ + timeouts_between_attempts * response_timeout();
  handle(handover);
}

// ---- stalls

void core::handle(apply_progress& in) {
  stalls_.on_report(in, commit_, now_);
  confirming_ = std::move(in.confirming);
  fitness_ = std::move(in.fitness);
}

void core::track_storage_stall() {
  auto& state = leader_state();
  if (stored_ == log_.last_index() || quorum() == 1) // a sole voter has no successor
    state.stalled_since = never;
  else if (state.stalled_since == never || state.stalled_index != stored_)
    state.stalled_since = now_;
  state.stalled_index = stored_;
}

instant core::storage_deadline() const {
  const auto since = std::get<leader>(role_).stalled_since;
  if (since == never)
    return never;
  // The followers keep committing, and entries cannot be evicted before they are stored.
  const bool has_room = log_.cached_bytes() <= options_.max_cached_bytes + options_.max_uncommitted_bytes;
  return since + std::max(response_timeout(), has_room ? stalls_.threshold() : duration::zero());
}

instant core::stall_deadline() const {
  return quorum() == 1 ? never : std::min(storage_deadline(), stalls_.state_machine_deadline());
}

/// The heartbeats of a stalled leader would prevent the election of a working one.
void core::step_down_for_stall() {
  if (stalls_.is_enabled()) {
    effects_.stall = now_ >= storage_deadline() ? stall_kind::storage : stall_kind::state_machine;
    stalls_.on_step_down(now_);
  }
  become_follower(hard_state_.term, no_replica);
}

} // namespace troupe::raft
