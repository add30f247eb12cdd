// AppendEntries at the sender (section 5.3), the commit rule (section 5.4.2) and CheckQuorum (thesis 6.2).
//
// Unless options::replicate_to_all is set, new entries go to just enough followers for a quorum, in rotation.
// If a response is late, the leader tries another follower, and retries the late one only as a last resort.
// Heartbeats update the other followers; those that lag by more than one append get the rest as they respond.

#include "protocol/invariant.hpp"
#include "protocol/raft/quorum_value.hpp"

namespace troupe::raft {

namespace {

progress* find(std::vector<progress>& followers, replica_id id) {
  const auto found = std::lower_bound(followers.begin(), followers.end(), id,
                                      [](const progress& p, replica_id wanted) { return p.id < wanted; });
  return found != followers.end() && found->id == id ? &*found : nullptr;
}

} // namespace

progress* core::follower_of_mine(replica_id id) {
  auto* l = std::get_if<leader>(&role_);
  return l ? find(l->followers, id) : nullptr;
}

/// Rebuilds the progress list from the active configuration, keeping the state of existing followers.
void core::track_followers() {
  const auto& configuration = active_configuration();
  std::vector<replica_id> ids = configuration.voters;
  ids.insert(ids.end(), configuration.learners.begin(), configuration.learners.end());
  std::sort(ids.begin(), ids.end());
  std::vector<progress> tracked;
  for (const auto id : ids) {
    if (id == self_)
      continue;
    if (auto* known = follower_of_mine(id)) {
      tracked.push_back(std::move(*known));
      continue;
    }
    progress p;
    p.id = id;
    p.next = log_.last_index() + 1;
    p.first_sequence = leading().next_sequence;
    p.last_sent = now_;
    p.answered_sent_at = now_;
    tracked.push_back(std::move(p));
  }
  leading().followers = std::move(tracked);
}

// ---- proposals

refusal core::admit(std::size_t bytes) const {
  const auto* l = as_leader();
  if (!l)
    return refusal::not_leader;
  if (l->handover)
    return refusal::handing_over;
  if (bytes > options_.largest_entry())
    return refusal::too_large;
  if (log_.last_index() - commit_ >= options_.max_uncommitted_entries ||
      l->uncommitted_bytes + bytes > options_.max_uncommitted_bytes)
    return refusal::busy;
  return refusal::none;
}

void core::take(propose& in) {
  for (auto& request : in.requests) {
    proposal_outcome outcome{request.id, {}, {}, {}};
    payload p = std::move(request);
    const auto bytes = options_.weigh(p);
    outcome.refusal = admit(bytes);
    if (outcome.refusal == refusal::busy || outcome.refusal == refusal::handing_over)
      leading().turned_away = true;
    if (outcome.refusal == refusal::none) {
      outcome.index = log_.last_index() + 1;
      outcome.term = hard_.term;
      leading().uncommitted_bytes += bytes;
      append_new(std::move(p), bytes);
    }
    out_.outcomes.push_back(std::move(outcome));
  }
}

void core::take(pass_time&) {
  if (as_leader())
    leading().time_is_due = true;
}

/// Deferred during a leadership transfer: the transferee would lack the entry and lose the election.
void core::put_time_into_log() {
  auto& l = leading();
  if (!l.time_is_due || (l.handover && now_ < l.handover->give_up_at))
    return;
  l.time_is_due = false;
  if (log_.last_index() == commit_) // otherwise the uncommitted entries will advance log time
    append_new(no_op{});
}

// ---- leader work after every input

void core::lead() {
  if (role() != role_kind::leader)
    return;
  if (backoff_.needs_probe(now_) && !leads_by_itself()) // a no-op shows whether the disks have recovered
    leading().time_is_due = true;
  put_time_into_log();
  watch_storage();
  if (has_lost_contact())
    return become_follower(hard_.term, nobody);
  advance_commit();
  if (role() != role_kind::leader)
    return;
  continue_handover();
  serve_reads();
  replicate();
  catch_up();
  send_heartbeats();
  tell_commit();
  tell_room();
}

/// Only entries of the current term commit by counting replicas; earlier ones commit indirectly (section
/// 5.4.2).
void core::advance_commit() {
  auto& l = leading();
  const auto majority = quorum_value<log_index>(stored_, [](const progress& p) { return p.match; });
  if (majority <= commit_ || log_.term_at(majority) != hard_.term)
    return;
  release_bytes(majority);
  commit_up_to(majority, true);
  if (options_.commit_notice_delay > duration::zero() && !options_.tells_all)
    l.commit_told_at = now_ + options_.commit_notice_delay;
  // A leader that has removed itself leads until the removal is committed (thesis 4.2.2).
  if (!is_voter() && configurations_.back().first <= commit_)
    become_follower(hard_.term, nobody);
}

/// Adopts a voter's commit index. This leader has those entries (section 5.4.3), and an earlier leader has
/// replied to their clients.
void core::learn_commit(log_index index) {
  const auto inherited = std::min(index, leading().term_start - 1);
  if (inherited <= commit_)
    return;
  release_bytes(inherited);
  commit_up_to(inherited, false);
}

void core::release_bytes(log_index up_to) {
  auto& l = leading();
  for (auto i = commit_ + 1; i <= up_to; ++i)
    l.uncommitted_bytes -= std::min(l.uncommitted_bytes, log_.bytes_at(i));
}

// ---- sending

/// Whether all entries were sent to a majority. Late followers do not count.
bool core::is_covered() const {
  if (commit_ == log_.last_index())
    return true;
  const auto sent = [this](const progress& p) {
    return p.installing || !p.is_hopeful(now_, options_) ? p.match : p.next - 1;
  };
  return quorum_value<log_index>(log_.last_index(), sent) == log_.last_index();
}

/// Whether a message that can confirm the waiting reads was sent to a majority.
bool core::is_round_covered() const {
  const auto& l = std::get<leader>(role_);
  if (!l.round)
    return true;
  const auto sent = [this](const progress& p) {
    return p.is_hopeful(now_, options_) ? p.last_sequence : p.answered;
  };
  return quorum_value<sequence_number>(l.next_sequence, sent) >= *l.round;
}

/// Whether sending to this follower would bring pending entries or reads closer to a quorum.
bool core::can_help(const progress& p) const {
  const auto& l = std::get<leader>(role_);
  const bool hopeful = p.is_hopeful(now_, options_);
  const bool has_all = (hopeful ? p.next - 1 : p.match) == log_.last_index();
  const bool has_round = !l.round || (hopeful ? p.last_sequence : p.answered) >= *l.round;
  return active_configuration().is_voter(p.id) && !p.installing && !(has_all && has_round);
}

/// Picks the least recently used follower that can advance the quorum. Late followers come last, ordered by
/// retry count.
progress* core::next_to_send() {
  progress* best = nullptr;
  const auto rank = [this](const progress& p) {
    return std::tuple{p.is_late(now_, options_), p.retries, p.last_sequence};
  };
  for (auto& p : leading().followers) {
    const bool free = p.is_late(now_, options_) ? now_ >= p.retry_at(options_) : !p.window_is_full(options_);
    if (free && can_help(p) && (!best || rank(p) < rank(*best)))
      best = &p;
  }
  return best;
}

void core::replicate() {
  if (options_.tells_all)
    for (auto& p : leading().followers)
      if (!p.is_late(now_, options_))
        send_rest(p);
  while (!is_covered() || !is_round_covered()) {
    auto* p = next_to_send();
    if (!p)
      return;
    const bool was_late = p->is_late(now_, options_);
    send_append(*p);
    if (!was_late)
      send_rest(*p);
  }
}

void core::send_rest(progress& p) {
  while (p.next <= log_.last_index() && !p.installing && !p.window_is_full(options_))
    send_append(p);
}

void core::send_append(progress& p) {
  auto& l = leading();
  if (p.is_late(now_, options_)) {
    if (!options_.reliable_transport) // treat the in-flight messages as lost
      p.next = p.first_unanswered();
    ++p.retries;
  }
  if (p.installing || p.next <= log_.base_index())
    return send_snapshot(p);
  append_request m{hard_.term, l.next_sequence, p.next - 1, *log_.term_at(p.next - 1), commit_, {}};
  log::piece piece;
  if (!p.window_is_full(options_))
    piece = log_.slice(p.next, options_.max_append_bytes);
  p.next = p.next + piece.entries.size();
  m.entries = std::move(piece.entries);
  if (p.next <= log_.last_index())
    p.catch_up_to = log_.last_index();
  p.told_commit = commit_;
  p.sent({l.next_sequence, now_, m.previous_index, piece.bytes, m.previous_index <= p.match}, options_);
  ++l.next_sequence;
  send_as_leader(p.id, std::move(m));
}

/// A leader's own vote must be durable before it sends anything, or it could lead the same term twice. Only a
/// sole voter has to wait here; any other leader persisted its vote before requesting votes.
void core::send_as_leader(replica_id to, peer_message m) {
  const bool vote_is_stored = quorum() > 1 || stored_ >= leading().term_start;
  vote_is_stored ? send(to, std::move(m)) : reply(to, std::move(m));
}

/// Keeps sending to followers that lag by more than one append, such as new or restarted nodes.
void core::catch_up() {
  for (auto& p : leading().followers) {
    if (!p.is_catching_up())
      continue;
    if (now_ >= p.next_piece_at) {
      send_append(p);
      continue;
    }
    if (p.is_late(now_, options_)) {
      if (now_ >= p.retry_at(options_))
        send_append(p);
      continue;
    }
    while (!p.installing && p.next <= p.catch_up_to && !p.window_is_full(options_))
      send_append(p);
  }
}

void core::send_heartbeats() {
  for (auto& p : leading().followers)
    if (now_ >= p.last_sent + heartbeat_interval(p))
      send_append(p);
}

/// After this long without a response, the follower is down or no longer follows this leader.
bool core::is_silent(const progress& p) const { return now_ >= p.answered_sent_at + 2 * response_timeout(); }

/// An unreachable follower gets fewer heartbeats; when it returns, its pre-vote triggers an append. On a
/// reliable transport, a dead follower costs no traffic and a slow one needs its heartbeats.
duration core::heartbeat_interval(const progress& p) const {
  return (!options_.reliable_transport && is_silent(p) ? 4 : 1) * options_.heartbeat_interval;
}

/// Sends the commit index to one up-to-date voter, unless an append already carried it. If this leader fails,
/// that voter's vote tells the next leader which requests already have replies.
void core::tell_commit() {
  if (options_.tells_all)
    return tell_commit_to_all();
  auto& l = leading();
  if (now_ < l.commit_told_at)
    return;
  l.commit_told_at = never;
  const auto& configuration = active_configuration();
  progress* to_tell = nullptr;
  log_index told;
  for (auto& p : l.followers) {
    if (!configuration.is_voter(p.id))
      continue;
    told = std::max(told, std::min(p.told_commit, p.match));
    if (p.match >= commit_)
      to_tell = &p;
  }
  if (!to_tell || commit_ - told <= untold_allowed())
    return;
  send(to_tell->id, commit_notice{hard_.term, commit_});
  to_tell->told_commit = commit_;
}

void core::tell_commit_to_all() {
  for (auto& p : leading().followers) {
    if (p.told_commit >= commit_ || p.installing || p.is_late(now_, options_))
      continue;
    send(p.id, commit_notice{hard_.term, commit_});
    p.told_commit = commit_;
  }
}

/// How many commits may wait for the next append instead of a notice. Their clients get a duplicate reply if
/// the leader fails first, which is cheaper than a notice in every idle period. After a failover, further
/// failures are likely, so later leaders always send notices.
std::uint64_t core::untold_allowed() const {
  return std::get<leader>(role_).term_start == log_index{1} ? 1 : 0;
}

/// Releases backpressure once the queues are half empty. Any earlier, most retries would be rejected again.
void core::tell_room() {
  auto& l = leading();
  const bool room = !l.handover && log_.last_index() - commit_ < (options_.max_uncommitted_entries + 1) / 2 &&
                    l.uncommitted_bytes <= options_.max_uncommitted_bytes / 2 &&
                    l.reads.size() < (options_.max_waiting_reads + 1) / 2;
  if (l.turned_away && room) {
    out_.room_again = true;
    l.turned_away = false;
  }
}

// ---- responses

void core::on(replica_id from, append_accepted& m) {
  if (!observe_term(m.term))
    return;
  auto* p = follower_of_mine(from);
  if (!p || m.sequence < p->first_sequence)
    return;
  if (m.match > log_.last_index())
    return refuse("follower's match index exceeds the leader's last index");
  p->answer(m.sequence, now_);
  p->raise_match(m.match); // valid even for a stale response, because the entries are durable
}

void core::on(replica_id from, append_rejected& m) {
  if (!observe_term(m.term))
    return;
  auto* p = follower_of_mine(from);
  if (!p)
    return;
  // The follower has lost data. Do not count the rejection as a response, or it would be preferred over
  // healthy followers.
  if (p->is_sure(m.sequence)) {
    // The append was sent after the acknowledgement arrived, so reordering cannot explain the rejection.
    out_.lost_entries = lost_entries{from, p->match};
    return refuse("follower lost acknowledged entries");
  }
  // Only the response to an in-flight message may decrease `next`.
  if (const auto answered = p->answer(m.sequence, now_))
    resume_sending(*p, m, *answered);
}

/// Skips a whole term with each attempt (section 5.3). The next entry that could match is the leader's last
/// entry of the conflicting term. If the leader has none, no entry of that term matches.
void core::resume_sending(progress& p, const append_rejected& m, const flight& answered) {
  auto next = m.conflict_index;
  if (m.conflict_term > term_number{})
    if (const auto last = log_.last_index_of_term(m.conflict_term))
      next = *last + 1;
  p.next = std::clamp(next, p.match + 1, std::max(p.match + 1, answered.previous_index));
  // The follower will also reject the messages sent after the rejected one.
  p.forget_flights();
  send_append(p);
}

// ---- CheckQuorum and deadlines

/// CheckQuorum (thesis 6.2): a leader steps down if no quorum responds or its storage stalls. Otherwise its
/// heartbeats would prevent the election of a working leader.
bool core::has_lost_contact() const {
  const auto patience = response_timeout();
  const auto& l = std::get<leader>(role_);
  return now_ >= last_contact() + patience ||
         (l.storing_since != never && now_ >= l.storing_since + patience);
}

instant core::last_contact() const {
  return quorum_value<instant>(now_, [](const progress& p) { return p.answered_sent_at; });
}

void core::watch_storage() {
  auto& l = leading();
  if (stored_ == log_.last_index() || quorum() == 1) // a sole voter has no successor
    l.storing_since = never;
  else if (l.storing_since == never || l.storing_behind != stored_)
    l.storing_since = now_;
  l.storing_behind = stored_;
}

instant core::leader_deadline() const {
  const auto& l = std::get<leader>(role_);
  const auto patience = response_timeout();
  auto deadline = last_contact() + patience;
  if (l.storing_since != never)
    deadline = std::min(deadline, l.storing_since + patience);
  if (l.handover)
    deadline = std::min(deadline, l.handover->give_up_at);
  deadline = std::min(deadline, l.commit_told_at);
  const bool waiting = commit_ < log_.last_index() || l.round;
  for (const auto& p : l.followers) {
    deadline = std::min({deadline, p.last_sent + heartbeat_interval(p), p.next_piece_at});
    const bool takes_over = l.handover && !l.handover->asked && l.handover->to == p.id &&
                            p.match < log_.last_index() && !p.installing;
    if (!waiting && !p.is_catching_up() && !takes_over)
      continue;
    if (!p.is_late(now_, options_))
      deadline = std::min(deadline, p.late_at(options_));
    else if (!takes_over && p.is_hopeful(now_, options_))
      deadline = std::min(deadline, p.hope_until(options_));
    else if (takes_over || p.is_catching_up() || (can_help(p) && (!is_covered() || !is_round_covered())))
      deadline = std::min(deadline, p.retry_at(options_));
  }
  return deadline;
}

} // namespace troupe::raft
