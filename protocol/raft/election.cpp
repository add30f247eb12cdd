// Leader election (section 5.2), the election restriction (section 5.4.1), PreVote (thesis 9.6) and leader
// stickiness (thesis 4.2.3). core::restart_election_timer draws the randomized election_timeout.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

/// Leader stickiness: a replica with recent leader contact grants no votes. Otherwise a replica returning
/// from a partition could depose the leader, and leases would be unsafe.
bool core::is_loyal() const { return role() == role_kind::leader || now_ < loyal_until_; }

// ---- pre-vote

/// Non-voters send pre-votes too. They cannot win, but the responses identify the leader.
void core::start_pre_vote() {
  // Only the first attempt retransmits, to limit the traffic from a replica that stays partitioned.
  const bool patient = role() != role_kind::pre_candidate;
  role_ = pre_candidate{{{self_}, {}, options_.election_timeout_min / 5, never}, !patient};
  restart_election_timer();
  if (is_quorum({self_}))
    return start_election(false);
  ask_for_pre_votes();
  if (!patient)
    std::get<pre_candidate>(role_).ask_again_at = never;
}

/// The requests wait for pending writes. Otherwise a replica with a stalled disk would keep starting new
/// terms, and disrupt other candidates.
void core::ask_for_pre_votes() {
  ask(std::get<pre_candidate>(role_), pre_vote_request{hard_.term + 1, log_.last_index(), log_.last_term()});
}

/// Sends the request to the voters that have not responded, and schedules a retry. Without retries, few
/// elections would succeed on a lossy network.
void core::ask(ballot& b, const peer_message& m) {
  for (const auto id : active_configuration().voters)
    if (id != self_ && !b.answered.contains(id))
      out_.send_once_stored.push_back({id, m});
  b.ask_again_at = now_ + b.patience;
  b.patience *= 2;
}

void core::on(replica_id from, pre_vote_request& m) {
  // The follower has missed heartbeats. An append restores contact, and carries the term as well.
  if (auto* p = follower_of_mine(from); p && m.term <= hard_.term + 1)
    return send_append(*p);
  // Include the current term, or a pre-candidate with a stale term would retry forever.
  const bool granted = m.term > hard_.term && !is_loyal() && log_.is_up_to_date(m.last_index, m.last_term);
  send(from, pre_vote_reply{hard_.term, m.term, granted, leader_of_now()});
}

/// The leader, if there was contact within a heartbeat interval. After a longer gap it may have crashed.
replica_id core::leader_of_now() const {
  const bool is_heard = role() == role_kind::leader || now_ < leader_heard_at() + options_.heartbeat_interval;
  return is_heard ? known_leader() : nobody;
}

void core::on(replica_id from, pre_vote_reply& m) {
  if (m.term > hard_.term)
    return become_follower(m.term, nobody);
  auto* asking = std::get_if<pre_candidate>(&role_);
  if (!asking || m.campaign != hard_.term + 1)
    return;
  asking->answered.insert(from);
  // Clients can still be redirected if only the link to the leader is down, or if this replica was removed.
  // Wait for the second attempt, because during the first the leader may have just crashed.
  if (asking->again && m.hears != self_ && m.hears != nobody)
    out_.leader_of_others = m.hears;
  if (!m.granted)
    return;
  asking->granted.insert(from);
  if (is_quorum(asking->granted) && may_campaign())
    start_election(false);
}

// ---- vote

void core::start_election(bool transfer) {
  hard_ = {hard_.term + 1, self_};
  role_ = candidate{{{self_}, {}, options_.election_timeout_min / 20, never}, transfer, {}};
  await_election_result(true);
  if (is_quorum({self_}))
    return become_leader();
  ask_for_votes();
}

/// A vote is not sent before it is durable, so with adaptive timeouts the election timer starts only then.
void core::await_election_result(bool is_new_vote) {
  if (options_.max_timeout_scale == 1)
    return restart_election_timer();
  if (!is_new_vote)
    return;
  backoff_.on_vote(now_);
  election_deadline_ = never;
}

void core::ask_for_votes() {
  auto& c = std::get<candidate>(role_);
  // The request implies a vote for this replica, so it is sent only once that vote is durable.
  ask(c, vote_request{hard_.term, log_.last_index(), log_.last_term(), c.transfer});
}

void core::on(replica_id from, vote_request& m) {
  if (m.term < hard_.term)
    return reply(from, vote_reply{hard_.term, false, commit_});
  // Stickiness applies even after this replica has seen a higher term: the leader's lease depends on it.
  if (!m.transfer && is_loyal())
    return;
  observe_term(m.term);
  // Grant a repeated request from the same candidate, since the first response may have been lost.
  const bool free_to_vote = hard_.voted_for == nobody || hard_.voted_for == from;
  const bool granted =
      free_to_vote && known_leader() == nobody && log_.is_up_to_date(m.last_index, m.last_term);
  if (granted) {
    await_election_result(hard_.voted_for == nobody);
    hard_.voted_for = from;
    role_ = follower{};
  }
  reply(from, vote_reply{hard_.term, granted, commit_});
}

void core::on(replica_id from, vote_reply& m) {
  if (!observe_term(m.term))
    return;
  if (role() == role_kind::leader) // a late vote may still report a higher commit index
    return learn_commit(m.commit);
  auto* running = std::get_if<candidate>(&role_);
  if (!running)
    return;
  running->answered.insert(from);
  auto& known_commit = running->known_commits[from];
  known_commit = std::max(known_commit, m.commit);
  if (!m.granted)
    return;
  running->granted.insert(from);
  if (is_quorum(running->granted))
    become_leader();
}

bool core::is_quorum(const std::set<replica_id>& granted) const {
  const auto& voters = active_configuration().voters;
  const auto votes =
      std::count_if(voters.begin(), voters.end(), [&](replica_id v) { return granted.contains(v); });
  return static_cast<std::size_t>(votes) >= quorum();
}

void core::become_leader() {
  // The winner has every committed entry (section 5.4.3). An earlier leader has already replied for those up
  // to a voter's commit index.
  const auto known_commits = std::move(std::get<candidate>(role_).known_commits);
  log_index known_commit;
  for (const auto& [voter, commit] : known_commits)
    known_commit = std::max(known_commit, commit);
  if (known_commit > log_.last_index())
    return refuse("a voter's commit index exceeds the election winner's last index");
  commit_up_to(known_commit, false);

  leader l;
  l.term_start = log_.last_index() + 1;
  role_ = std::move(l);
  backoff_.on_elected(now_);
  track_followers();
  append_new(no_op{});
  for (auto i = commit_ + 1; i <= log_.last_index(); ++i)
    leading().uncommitted_bytes += log_.bytes_at(i);
  for (auto& p : leading().followers) { // announce the new leader to every follower
    // A voter's log matches up to its commit index. This helps only if that index is not compacted here.
    const auto voter = known_commits.find(p.id);
    if (voter != known_commits.end() && voter->second >= log_.base_index())
      p.raise_match(voter->second);
    send_append(p);
  }
}

} // namespace troupe::raft
