// Leader election (section 5.2), the election restriction (section 5.4.1), PreVote (thesis 9.6) and leader
// stickiness (thesis 4.2.3). core::restart_election_timer draws the randomized election_timeout.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

/// Leader stickiness: a replica with recent leader contact grants no votes. Otherwise a replica returning
/// from a partition could depose the leader, and a new leader could accept writes while the old one still
/// serves reads from its lease. Drills: thesis-4-2-3-disruptive-replica and thesis-6-4-1-lease.
bool core::sticks_to_leader() const {
  if (now_ < promised_until_)
    return true;
  if (const auto* state = std::get_if<follower>(&role_); state && now_ < state->receiving_until)
    return !is_leader_lost_;
  return role() == role_kind::leader || (now_ < sticks_until_ && !is_leader_lost_);
}

// ---- pre-vote

/// Non-voters send pre-votes too. They cannot win, but the responses identify the leader.
void core::start_pre_vote() {
  require(role() != role_kind::leader, "a leader starts a pre-vote");
  if (now_ < promised_until_) { // a candidate votes for itself
    election_deadline_ = promised_until_;
    return;
  }
  // Only the first attempt retransmits, to limit the traffic from a replica that stays partitioned.
  const bool is_first_attempt = role() != role_kind::pre_candidate;
  const auto retry_interval = is_leader_lost_ ? options_.failover_stagger : options_.election_timeout_min / 5;
  role_ = pre_candidate{.votes = {.granted = {self_}, .retry_interval = retry_interval},
                        .is_retry = !is_first_attempt};
  restart_election_timer();
  if (is_quorum({self_}))
    return start_election(false);
  request_pre_votes();
  if (!is_first_attempt)
    std::get<pre_candidate>(role_).votes.retry_at = never;
}

/// The requests wait for pending writes. Otherwise a replica with a stalled disk would keep starting new
/// terms, and disrupt other candidates.
void core::request_pre_votes() {
  require_role(role_kind::pre_candidate, "requests pre-votes");
  send_to_pending_voters(std::get<pre_candidate>(role_).votes,
                         pre_vote_request{.term = hard_state_.term + 1,
                                          .last_index = log_.last_index(),
                                          .last_term = log_.last_term()});
}

/// Sends the request to the voters that have not responded, and schedules a retry. Without retries, few
/// elections would succeed on a lossy network.
void core::send_to_pending_voters(vote_tracker& votes, const peer_message& message) {
  for (const auto id : active_configuration().voters)
    if (id != self_ && !votes.responded.contains(id))
      send_after_persist(id, message);
  votes.retry_at = now_ + votes.retry_interval;
  votes.retry_interval *= 2;
}

void core::on_message(replica_id from, pre_vote_request& message) {
  // The follower has missed heartbeats. An append restores contact, and carries the term as well.
  if (auto* peer = find_progress(from); peer && message.term <= hard_state_.term + 1)
    return send_append(*peer);
  // Include the current term, or a pre-candidate with a stale term would retry forever.
  const bool granted = message.term > hard_state_.term && !sticks_to_leader() &&
                       log_.is_up_to_date(message.last_index, message.last_term);
  send(from,
       pre_vote_reply{
           .term = hard_state_.term, .campaign = message.term, .granted = granted, .lead = recent_leader()});
  if (granted)
    yield_to_pre_candidate(from, message);
}

/// The leader, if there was contact within a heartbeat interval. After a longer gap it may have crashed.
replica_id core::recent_leader() const {
  const bool is_recent =
      role() == role_kind::leader || now_ < last_leader_contact() + options_.heartbeat_interval;
  return is_recent ? known_leader() : no_replica;
}

void core::on_message(replica_id from, pre_vote_reply& message) {
  if (message.term > hard_state_.term)
    return become_follower(message.term, no_replica);
  auto* pre_vote = std::get_if<pre_candidate>(&role_);
  if (!pre_vote || message.campaign != hard_state_.term + 1)
    return;
  // A voter that refuses is asked again, because it may see the leader's connection close a moment later.
  if (message.granted || !is_leader_lost_)
    pre_vote->votes.responded.insert(from);
  // Clients can still be redirected if only the link to the leader is down, or if this replica was removed.
  // Wait for the second attempt, because during the first the leader may have just crashed.
  if (pre_vote->is_retry && message.lead != self_ && message.lead != no_replica)
    effects_.leader_hint = message.lead;
  if (!message.granted)
    return;
  pre_vote->votes.granted.insert(from);
  if (is_quorum(pre_vote->votes.granted) && may_campaign())
    start_election(false);
}

// ---- vote

/// Begins a new term, and votes for itself (section 5.2).
void core::start_election(bool is_transfer) {
  require_role(is_transfer ? role_kind::follower : role_kind::pre_candidate, "starts an election");
  hard_state_ = {.term = hard_state_.term + 1, .voted_for = self_};
  role_ = candidate{.votes = {.granted = {self_}, .retry_interval = options_.election_timeout_min / 20},
                    .is_transfer = is_transfer};
  await_election_result(true);
  if (is_quorum({self_}))
    return become_leader();
  request_votes();
}

/// A vote is not sent before it is durable, so with adaptive timeouts the election timer starts only then.
void core::await_election_result(bool is_new_vote) {
  if (options_.max_timeout_scale == 1)
    return restart_election_timer();
  if (!is_new_vote)
    return;
  advisor_.on_vote(now_);
  election_deadline_ = never;
}

void core::request_votes() {
  require_role(role_kind::candidate, "requests votes");
  auto& election = std::get<candidate>(role_);
  // The request implies a vote for this replica, so it is sent only once that vote is durable.
  send_to_pending_voters(election.votes, vote_request{.term = hard_state_.term,
                                                      .last_index = log_.last_index(),
                                                      .last_term = log_.last_term(),
                                                      .transfer = election.is_transfer});
}

/// Grants or refuses a vote. Two guarantees rest on this, and both use that any two majorities share a voter.
///
/// A term has at most one leader, because the shared voter has voted for only one of them (section 5.2). That
/// must hold across a crash, so the reply waits until the vote is durable. Drills:
/// pitfall-02-restart-keeps-vote and pitfall-02-forgotten-vote.
///
/// A leader has every committed entry (section 5.4.3). One of its voters has that entry, and accepts only a
/// log that is at least as up to date as its own. If both logs end in the same term, the candidate's contains
/// the voter's. If it ends in a later term, it comes from a leader that had the entry by this same argument.
/// Drills: section-5-4-1-election-restriction and section-5-4-3-leader-completeness.
void core::on_message(replica_id from, vote_request& message) {
  if (message.term < hard_state_.term)
    return send_after_persist(from,
                              vote_reply{.term = hard_state_.term, .granted = false, .commit = commit_});
  // Stickiness applies even after this replica has seen a higher term: the leader's lease depends on it.
  if (!message.transfer && sticks_to_leader())
    return;
  observe_term(message.term);
  // Grant a repeated request from the same candidate, since the first response may have been lost.
  const bool can_vote = hard_state_.voted_for == no_replica || hard_state_.voted_for == from;
  const bool granted =
      can_vote && known_leader() == no_replica && log_.is_up_to_date(message.last_index, message.last_term);
  if (granted) {
    await_election_result(hard_state_.voted_for == no_replica);
    hard_state_.voted_for = from;
    role_ = follower{};
  }
  send_after_persist(from, vote_reply{.term = hard_state_.term, .granted = granted, .commit = commit_});
}

void core::on_message(replica_id from, vote_reply& message) {
  if (!observe_term(message.term))
    return;
  if (role() == role_kind::leader) // a late vote may still report a higher commit index
    return learn_commit(message.commit);
  auto* election = std::get_if<candidate>(&role_);
  if (!election)
    return;
  election->votes.responded.insert(from);
  auto& known_commit = election->known_commits[from];
  known_commit = std::max(known_commit, message.commit);
  if (!message.granted)
    return;
  election->votes.granted.insert(from);
  if (is_quorum(election->votes.granted))
    become_leader();
}

bool core::is_quorum(const std::set<replica_id>& granted) const {
  const auto& voters = active_configuration().voters;
  const auto votes =
      std::count_if(voters.begin(), voters.end(), [&](replica_id voter) { return granted.contains(voter); });
  return static_cast<std::size_t>(votes) >= quorum();
}

void core::become_leader() {
  require_role(role_kind::candidate, "wins an election");
  require(hard_state_.voted_for == self_, "the winner of term {} has voted for another",
          hard_state_.term.value);
  // The winner has every committed entry (section 5.4.3). An earlier leader has already replied for those up
  // to a voter's commit index.
  const auto known_commits = std::move(std::get<candidate>(role_).known_commits);
  log_index known_commit;
  for (const auto& [voter, commit] : known_commits)
    known_commit = std::max(known_commit, commit);
  if (known_commit > log_.last_index())
    return reject("a voter's commit index exceeds the election winner's last index");
  commit_up_to(known_commit, false);

  leader state;
  state.term_start = log_.last_index() + 1;
  state.policy = make_replication_policy(options_.replication);
  const bool is_transfer = std::get<candidate>(role_).is_transfer;
  role_ = std::move(state);
  advisor_.on_elected(is_transfer, now_);
  is_leader_lost_ = false;
  track_followers();
  // Inherited entries commit only with one of this term, and no client may come. Drill: pitfall-14-no-op.
  append_new(no_op{});
  for (auto i = commit_ + 1; i <= log_.last_index(); ++i)
    leader_state().uncommitted_bytes += log_.bytes_at(i);
  for (auto& peer : leader_state().followers) { // announce the new leader to every follower
    // A voter's log matches up to its commit index. This helps only if that index is not compacted here.
    const auto voter = known_commits.find(peer.id);
    if (voter != known_commits.end() && voter->second >= log_.base_index())
      peer.raise_match(voter->second);
    send_append(peer);
  }
}

} // namespace troupe::raft
