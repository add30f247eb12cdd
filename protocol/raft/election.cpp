// Leader election (section 5.2), the election restriction (section 5.4.1), PreVote (thesis 9.6) and leader
// stickiness (thesis 4.2.3). core::restart_election_timer draws the randomized election_timeout.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

// ---- objections to a candidate. Each function returns nullopt if it has none.

/// Leader stickiness: a replica with recent leader contact grants no votes. Otherwise a replica returning
/// from a partition could depose the leader, and a new leader could accept writes while the old one still
/// serves reads from its lease. Drills: thesis-4-2-3-disruptive-replica and
/// thesis-4-2-3-higher-term-vote-request.
std::optional<rationale> core::stickiness() const {
  if (now_ < promised_until_)
    return rationale{.kind = because::lease_promised, .time = promised_until_ - now_};
  if (role() == role_kind::leader)
    return rationale{.kind = because::is_leader};
  if (is_leader_lost_)
    return std::nullopt;
  if (const auto* state = std::get_if<follower>(&role_); state && now_ < state->receiving_until)
    return rationale{.kind = because::leader_is_sending};
  if (now_ >= sticks_until_)
    return std::nullopt;
  const bool has_had_leader = latest_leader_message_ != message_id{};
  return rationale{.kind = has_had_leader ? because::recent_leader : because::recent_restart,
                   .time = now_ - last_leader_contact()};
}

/// The election restriction (section 5.4.1).
std::optional<rationale> core::objection_to_log(log_index last_index, term_number last_term) const {
  if (log_.is_up_to_date(last_index, last_term))
    return std::nullopt;
  if (last_term != log_.last_term())
    return rationale{.kind = because::older_last_term, .term = last_term, .own_term = log_.last_term()};
  return rationale{
      .kind = because::shorter_log, .term = last_term, .index = last_index, .own_index = log_.last_index()};
}

std::optional<rationale> core::objection_to(const pre_vote_request& request) const {
  if (request.term <= hard_state_.term)
    return rationale{.kind = because::term_begun, .term = request.term, .own_term = hard_state_.term};
  if (auto sticks = stickiness())
    return sticks;
  return objection_to_log(request.last_index, request.last_term);
}

/// A repeated request from the same candidate is granted again, since the first reply may have been lost.
std::optional<rationale> core::objection_to(replica_id from, const vote_request& request) const {
  const auto [term, voted_for] = hard_state_;
  require(request.term == term, "a vote in term {} is considered in term {}", request.term.value, term.value);
  if (voted_for != no_replica && voted_for != from)
    return rationale{.kind = because::already_voted, .other = voted_for, .own_term = term};
  if (known_leader() != no_replica)
    return rationale{.kind = because::term_has_leader, .other = known_leader(), .own_term = term};
  return objection_to_log(request.last_index, request.last_term);
}

// ---- pre-vote

/// Non-voters send pre-votes too. They cannot win, but the responses identify the leader.
void core::start_pre_vote() {
  require(role() != role_kind::leader, "a leader starts a pre-vote");
  if (now_ < promised_until_) { // a candidate votes for itself
    election_deadline_ = promised_until_;
    return;
  }
  const auto why = reason_to_campaign();
  // Only the first attempt retransmits, to limit the traffic from a replica that stays partitioned.
  const bool is_first_attempt = role() != role_kind::pre_candidate;
  const auto retry_interval = is_leader_lost_ ? options_.failover_stagger : options_.election_timeout_min / 5;
  role_ = pre_candidate{.votes = {.granted = {self_}, .retry_interval = retry_interval},
                        .is_retry = !is_first_attempt};
  restart_election_timer();
  if (is_quorum({self_}))
    return start_election(false, {.kind = because::sole_voter});
  decide(act::asks_for_pre_votes, why);
  request_pre_votes();
  if (!is_first_attempt)
    std::get<pre_candidate>(role_).votes.retry_at = never;
}

/// What the election timer has been waiting for.
rationale core::reason_to_campaign() const {
  if (role() == role_kind::pre_candidate)
    return {.kind = because::pre_vote_failed};
  if (role() == role_kind::candidate)
    return {.kind = because::election_failed, .own_term = hard_state_.term};
  if (known_leader() == no_replica)
    return {.kind = because::no_leader};
  if (is_leader_lost_)
    return {.kind = because::connection_closed, .other = known_leader()};
  return {.kind = because::leader_silent, .other = known_leader(), .time = now_ - last_leader_contact()};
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
  if (auto* peer = find_progress(from); peer && message.term <= hard_state_.term + 1) {
    decide(act::ignores_pre_vote, from, {.kind = because::is_leader});
    return send_append(*peer);
  }
  const auto objection = objection_to(message);
  // Include the current term, or a pre-candidate with a stale term would retry forever.
  send(from, pre_vote_reply{.term = hard_state_.term,
                            .campaign = message.term,
                            .granted = !objection,
                            .lead = recent_leader()});
  if (objection)
    return decide(act::refuses_pre_vote, from, *objection);
  decide(act::grants_pre_vote, from, {.kind = because::could_win});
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
    return enter_term(from, message.term);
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
    start_election(false,
                   {.kind = because::pre_vote_majority, .count = count_voters(pre_vote->votes.granted)});
}

// ---- vote

/// Begins a new term, and votes for itself (section 5.2).
void core::start_election(bool is_transfer, rationale why) {
  require_role(is_transfer ? role_kind::follower : role_kind::pre_candidate, "starts an election");
  hard_state_ = {.term = hard_state_.term + 1, .voted_for = self_};
  why.own_term = hard_state_.term;
  decide(act::begins_election, why);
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
/// pitfall-02-restart-keeps-vote and pitfall-16-persist-before-sending.
///
/// A leader has every committed entry (section 5.4.3). One of its voters has that entry, and accepts only a
/// log that is at least as up to date as its own. If both logs end in the same term, the candidate's contains
/// the voter's. If it ends in a later term, it comes from a leader that had the entry by this same argument.
/// Drills: section-5-4-1-election-restriction and section-5-4-3-leader-completeness.
void core::on_message(replica_id from, vote_request& message) {
  if (message.term < hard_state_.term) {
    decide(act::refuses_vote, from,
           {.kind = because::older_term, .term = message.term, .own_term = hard_state_.term});
    return send_after_persist(from,
                              vote_reply{.term = hard_state_.term, .granted = false, .commit = commit_});
  }
  // Stickiness applies even after this replica has seen a higher term: the leader's lease depends on it.
  if (const auto sticks = stickiness(); sticks && !message.transfer)
    return decide(act::ignores_vote_request, from, *sticks);
  observe_term(from, message.term);
  const auto objection = objection_to(from, message);
  if (objection) {
    decide(act::refuses_vote, from, *objection);
  } else {
    decide(act::grants_vote, from, {.kind = because::first_eligible, .own_term = hard_state_.term});
    await_election_result(hard_state_.voted_for == no_replica);
    hard_state_.voted_for = from;
    role_ = follower{};
  }
  send_after_persist(from, vote_reply{.term = hard_state_.term, .granted = !objection, .commit = commit_});
}

void core::on_message(replica_id from, vote_reply& message) {
  if (!observe_term(from, message.term))
    return;
  if (role() == role_kind::leader) // a late vote may still report a higher commit index
    return learn_commit(from, message.commit);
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

std::uint32_t core::count_voters(const std::set<replica_id>& granted) const {
  const auto has_granted = [&](replica_id voter) { return granted.contains(voter); };
  return static_cast<std::uint32_t>(std::ranges::count_if(active_configuration().voters, has_granted));
}

void core::become_leader() {
  require_role(role_kind::candidate, "wins an election");
  require(hard_state_.voted_for == self_, "the winner of term {} has voted for another",
          hard_state_.term.value);
  const auto election = std::get<candidate>(role_);
  // The winner has every committed entry (section 5.4.3). An earlier leader has already replied for those up
  // to a voter's commit index.
  const auto& known_commits = election.known_commits;
  const auto best_informed =
      std::ranges::max_element(known_commits, {}, [](const auto& known) { return known.second; });
  if (best_informed != known_commits.end()) {
    if (best_informed->second > log_.last_index())
      return reject("a voter's commit index exceeds the election winner's last index");
    adopt_commit(best_informed->first, best_informed->second);
  }
  decide(act::becomes_leader, {.kind = is_sole_voter() ? because::sole_voter : because::vote_majority,
                               .count = count_voters(election.votes.granted),
                               .own_term = hard_state_.term});

  leader state;
  state.term_start = log_.last_index() + 1;
  state.policy = make_replication_policy(options_.replication);
  role_ = std::move(state);
  advisor_.on_elected(election.is_transfer, now_);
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
