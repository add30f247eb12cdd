// What the host knows beyond Raft's messages: that a connection has closed, that data moves on a slow link,
// and that the state machine is alive. The first two change leader stickiness. See docs/design/raft.md and
// server/docs/design/links.md.

#include "protocol/raft/core.hpp"

#include <algorithm>
#include <utility>

namespace troupe::raft {

/// A closed connection is only a hint. The pre-vote succeeds if a majority has lost the leader, and the
/// replicas that are still connected keep refusing it.
void core::handle(connection_closed& in) {
  disconnected_.insert(in.peer);
  // A lease relies on stickiness, and the leader may be alive and still hold one.
  const bool is_enabled = options_.failover_stagger > duration::zero() && options_.lease == duration::zero();
  if (!is_enabled || role() != role_kind::follower || known_leader() != in.peer)
    return;
  is_leader_lost_ = true;
  yields_until_ = std::max(sticks_until_, std::get<follower>(role_).receiving_until);
  const auto delay = advisor_.campaign_delay_after_close(situation_now());
  if (!delay || !may_campaign())
    return;
  election_deadline_ = std::min(election_deadline_, std::max(now_, promised_until_) + *delay);
  if (now_ >= election_deadline_)
    start_pre_vote();
}

/// Called when this replica grants a pre-vote. It withdraws only just after the leader was lost, or a peer
/// that can send but not receive could postpone the election forever.
void core::yield_to_pre_candidate(replica_id from, const pre_vote_request& request) {
  if (!is_leader_lost_ || now_ >= yields_until_ || role() == role_kind::candidate ||
      !advisor_.should_yield(situation_now(), from, request))
    return;
  if (role() == role_kind::pre_candidate) {
    decide(act::withdraws, from, {.kind = because::rival_campaigns});
    role_ = follower{};
  }
  restart_election_timer();
}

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

void core::handle(leader_fitness& in) { advisor_.on_fitness(std::move(in)); }

void core::handle(apply_progress& in) {
  advisor_.on_report(in, commit_, now_);
  confirming_ = std::move(in.confirming);
}

} // namespace troupe::raft
