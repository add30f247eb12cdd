// AppendEntries at the sender (section 5.3), the commit rule (section 5.4.2) and CheckQuorum (thesis 6.2).
// The choice of recipients is left to replication_policy.hpp.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

#include <utility>

namespace troupe::raft {

namespace {

progress* find(std::vector<progress>& followers, replica_id id) {
  const auto found = std::lower_bound(followers.begin(), followers.end(), id,
                                      [](const progress& peer, replica_id key) { return peer.id < key; });
  return found != followers.end() && found->id == id ? &*found : nullptr;
}

} // namespace

progress* core::find_progress(replica_id id) {
  auto* state = std::get_if<leader>(&role_);
  return state ? find(state->followers, id) : nullptr;
}

leader_view core::view() const {
  const auto& state = std::get<leader>(role_);
  const bool round_uses_appends = state.read_round && state.read_round->retry_at == never;
  return {.options = options_,
          .configuration = active_configuration(),
          .log = log_,
          .followers = state.followers,
          .disconnected = disconnected_,
          .self = self_,
          .now = now_,
          .response_timeout = response_timeout(),
          .commit = commit_,
          .term_start = state.term_start,
          .read_round = round_uses_appends ? std::optional(state.read_round->sequence) : std::nullopt};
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
    if (auto* known = find_progress(id)) {
      tracked.push_back(std::move(*known));
      continue;
    }
    progress peer;
    peer.id = id;
    peer.next = log_.last_index() + 1;
    peer.first_sequence = leader_state().next_sequence;
    peer.last_sent = now_;
    peer.acked_sent_at = now_;
    peer.window = transfer_window(options_);
    tracked.push_back(std::move(peer));
  }
  leader_state().followers = std::move(tracked);
}

// ---- proposals

reject_reason core::admit(std::size_t bytes) const {
  const auto* state = as_leader();
  if (!state)
    return reject_reason::not_leader;
  if (state->transfer)
    return reject_reason::transferring;
  if (bytes > options_.entry_size_limit())
    return reject_reason::too_large;
  if (log_.last_index() - commit_ >= options_.max_uncommitted_entries ||
      state->uncommitted_bytes + bytes > options_.max_uncommitted_bytes)
    return reject_reason::busy;
  return reject_reason::none;
}

bool core::log_ends_at(const proposal_base& base) const {
  return base.index == log_.last_index() && base.term == hard_state_.term && base.time >= last_timestamp_;
}

void core::handle(propose& in) {
  bool is_stale = in.base && !log_ends_at(*in.base);
  for (auto& request : in.requests) {
    proposal_outcome outcome;
    payload data = std::move(request);
    const auto bytes = options_.entry_size(data);
    outcome.reason = admit(bytes);
    if (outcome.reason == reject_reason::busy || outcome.reason == reject_reason::transferring)
      leader_state().backpressure_active = true;
    if (outcome.reason == reject_reason::none && is_stale)
      outcome = {.index = log_.last_index(), .term = hard_state_.term, .reason = reject_reason::stale_base};
    if (outcome.reason == reject_reason::none) {
      outcome.index = log_.last_index() + 1;
      outcome.term = hard_state_.term;
      leader_state().uncommitted_bytes += bytes;
      append_new(std::move(data), bytes, in.base ? std::optional(in.base->time) : std::nullopt);
    } else {
      is_stale = in.base.has_value(); // the later requests would move up by one position
    }
    effects_.outcomes.push_back(outcome);
  }
}

void core::handle(advance_time&) {
  if (as_leader())
    leader_state().needs_timestamp = true;
}

/// Deferred during a leadership transfer: the transferee would lack the entry and lose the election.
void core::maybe_append_timestamp() {
  auto& state = leader_state();
  if (!state.needs_timestamp || (state.transfer && now_ < state.transfer->deadline))
    return;
  state.needs_timestamp = false;
  if (log_.last_index() == commit_) // otherwise the uncommitted entries will advance log time
    append_new(no_op{});
}

// ---- leader work after every input

void core::leader_step() {
  if (role() != role_kind::leader)
    return;
  if (advisor_.wants_latency_probe(now_) && !is_sole_voter())
    leader_state().needs_timestamp = true;
  maybe_append_timestamp();
  if (const auto stalled = advisor_.check_stall(situation_now()))
    return step_down({.kind = *stalled});
  if (has_lost_quorum())
    return step_down({.kind = because::quorum_lost, .time = now_ - last_quorum_contact()});
  advance_commit();
  if (role() != role_kind::leader)
    return;
  if (advisor_.check_backlog(situation_now())) {
    effects_.has_abandoned_backlog = true;
    return step_down({.kind = because::backlog});
  }
  hand_over_if_advised();
  advance_leadership_transfer();
  serve_reads();
  replicate();
  catch_up();
  send_heartbeats();
  while (const auto recipient = leader_state().policy->next_commit_recipient(view()))
    send_commit_notice(*find_progress(*recipient));
  maybe_release_backpressure();
}

/// Ends this leader's office within its term.
void core::step_down(const rationale& why) {
  require_role(role_kind::leader, "steps down");
  decide(act::steps_down, why);
  become_follower(hard_state_.term);
}

/// Commits what a quorum has stored, if that ends in an entry of this term (section 5.4.2).
///
/// An entry of an earlier term is not safe even on a majority. Voters compare the terms of last entries, so a
/// replica that lacks it, but has a stray entry of a term in between, can still be elected and overwrite it.
/// Once a majority also has an entry of this term, they refuse that replica. The earlier entries therefore
/// commit together with the new one. Drills: figure-8-old-term and figure-8-no-op.
///
/// The leader sends entries while it writes them, so its own copy counts only once it is durable.
void core::advance_commit() {
  require_role(role_kind::leader, "counts copies");
  const auto quorum_index = quorum_value<log_index>(stored_, [](const progress& peer) { return peer.match; });
  if (quorum_index <= commit_)
    return;
  const auto term = log_.term_at(quorum_index);
  require(term.has_value(), "a quorum has entry {}, but the leader does not", quorum_index.value);
  if (term != hard_state_.term) {
    if (std::exchange(leader_state().held_back, quorum_index) != quorum_index)
      decide(act::holds_back_commit, {.kind = because::entry_of_older_term,
                                      .term = *term,
                                      .own_term = hard_state_.term,
                                      .index = quorum_index});
    return;
  }
  decide(act::commits, {.kind = because::stored_by_majority, .index = quorum_index});
  release_uncommitted_bytes(quorum_index);
  commit_up_to(quorum_index, true);
  leader_state().policy->on_commit(view());
  // A leader that has removed itself leads until the removal is committed (thesis 4.2.2).
  if (!is_voter() && configurations_.back().first <= commit_)
    step_down({.kind = because::removed});
}

/// Adopts a voter's commit index. This leader has those entries (section 5.4.3), and an earlier leader has
/// replied to their clients.
void core::learn_commit(replica_id from, log_index index) {
  const auto inherited = std::min(index, leader_state().term_start - 1);
  if (inherited <= commit_)
    return;
  release_uncommitted_bytes(inherited);
  adopt_commit(from, inherited);
}

void core::release_uncommitted_bytes(log_index up_to) {
  auto& state = leader_state();
  const auto bytes_before = state.uncommitted_bytes;
  for (auto i = commit_ + 1; i <= up_to; ++i)
    state.uncommitted_bytes -= std::min(state.uncommitted_bytes, log_.bytes_at(i));
  advisor_.on_committed(bytes_before - state.uncommitted_bytes);
}

// ---- sending

void core::replicate() {
  auto& state = leader_state();
  for (auto& peer : state.followers)
    if (state.policy->streams_to(view(), peer))
      send_up_to(peer, log_.last_index());
  while (const auto recipient = replication_policy::next_quorum_recipient(view())) {
    auto& peer = *find_progress(*recipient);
    const bool was_late = peer.is_late(now_, options_);
    send_append(peer);
    if (!was_late)
      send_up_to(peer, log_.last_index());
  }
}

/// Pipelines appends, as far as flow control allows.
void core::send_up_to(progress& peer, log_index last) {
  while (peer.next <= last && !peer.is_paused(log_, options_))
    send_append(peer);
}

void core::send_append(progress& peer) {
  require_role(role_kind::leader, "sends an append");
  auto& state = leader_state();
  if (peer.is_late(now_, options_)) {
    if (!options_.reliable_transport) // treat the in-flight messages as lost
      peer.next = peer.first_unacked_index();
    ++peer.retries;
  }
  peer.is_next_unreadable = false;
  if (peer.state == progress_state::snapshot || peer.next <= log_.base_index())
    return send_snapshot(peer);
  require(peer.next <= log_.last_index() + 1, "next index {} is beyond the log", peer.next.value);
  append_request message{.term = hard_state_.term,
                         .sequence = state.next_sequence,
                         .previous_index = peer.next - 1,
                         .previous_term = *log_.term_at(peer.next - 1),
                         .commit = commit_,
                         .entries = {}};
  log::entry_batch batch;
  if (!peer.is_paused(log_, options_) || now_ >= peer.next_transfer_at(options_)) {
    batch = log_.slice(peer.next, options_.max_append_bytes);
    peer.is_next_unreadable = batch.entries.empty() && peer.next <= log_.last_index();
  }
  peer.next = peer.next + batch.entries.size();
  message.entries = std::move(batch.entries);
  if (peer.next <= log_.last_index())
    peer.catch_up_to = log_.last_index();
  peer.sent_commit = commit_;
  peer.on_sent({.sequence = state.next_sequence,
                .sent_at = now_,
                .previous_index = message.previous_index,
                .bytes = batch.bytes,
                .must_match = message.previous_index <= peer.match},
               options_);
  ++state.next_sequence;
  send_as_leader(peer.id, std::move(message));
}

/// A leader's own vote must be durable before it sends anything, or it could lead the same term twice. Only a
/// sole voter has to wait here; any other leader persisted its vote before requesting votes.
void core::send_as_leader(replica_id to, peer_message message) {
  const bool vote_is_stored = quorum() > 1 || stored_ >= leader_state().term_start;
  vote_is_stored ? send(to, std::move(message)) : send_after_persist(to, std::move(message));
}

/// Keeps sending to followers that lag by more than one append, such as new or restarted nodes.
void core::catch_up() {
  for (auto& peer : leader_state().followers) {
    while (now_ >= peer.next_transfer_at(options_))
      peer.state == progress_state::snapshot ? send_snapshot(peer) : send_append(peer);
    if (!peer.is_catching_up())
      continue;
    if (now_ >= peer.resend_at(now_, options_))
      send_append(peer);
    else if (!peer.is_late(now_, options_))
      send_up_to(peer, peer.catch_up_to);
  }
}

void core::send_heartbeats() {
  auto& state = leader_state();
  for (auto& peer : state.followers)
    if (now_ >= peer.last_sent + state.policy->heartbeat_interval(view(), peer))
      send_append(peer);
}

void core::send_commit_notice(progress& peer) {
  send(peer.id, commit_notice{.term = hard_state_.term, .commit = commit_});
  peer.sent_commit = commit_;
}

/// Releases backpressure once the queues are half empty. Any earlier, most retries would be rejected again.
void core::maybe_release_backpressure() {
  auto& state = leader_state();
  const bool has_capacity = !state.transfer &&
                            log_.last_index() - commit_ < (options_.max_uncommitted_entries + 1) / 2 &&
                            state.uncommitted_bytes <= options_.max_uncommitted_bytes / 2 &&
                            state.pending_reads.size() < (options_.max_pending_reads + 1) / 2;
  if (state.backpressure_active && has_capacity) {
    effects_.backpressure_released = true;
    state.backpressure_active = false;
  }
}

// ---- responses

/// Counts a follower's copy towards the commit. An acknowledgement from an earlier term proves nothing, even
/// if this replica also led then: a leader in between may have overwritten those entries. Within one term,
/// the leader's log only grows, so a late acknowledgement is still true. Drills:
/// pitfall-05-stale-acknowledgement and pitfall-12-match-index-monotonicity.
void core::on_message(replica_id from, append_accepted& message) {
  if (!observe_term(from, message.term))
    return;
  auto* peer = find_progress(from);
  if (!peer || message.sequence < peer->first_sequence)
    return;
  if (message.match > log_.last_index())
    return reject("follower's match index exceeds the leader's last index");
  if (message.match > peer->match)
    peer->matched_at = now_;
  peer->on_response(message.sequence, now_);
  peer->raise_match(message.match); // valid even for a stale response, because the entries are durable
}

void core::on_message(replica_id from, append_rejected& message) {
  if (!observe_term(from, message.term))
    return;
  auto* peer = find_progress(from);
  if (!peer)
    return;
  // The follower has lost data. Do not count the rejection as a response, or it would be preferred over
  // healthy followers.
  if (peer->must_match(message.sequence)) {
    // The append was sent after the acknowledgement arrived, so reordering cannot explain the rejection.
    effects_.lost_entries = lost_entries{.follower = from, .match = peer->match};
    return reject("follower lost acknowledged entries");
  }
  // Only the response to an in-flight message may decrease `next`.
  if (const auto rejected = peer->on_response(message.sequence, now_))
    backtrack_next_index(*peer, message, *rejected);
}

/// Skips a whole term with each attempt (section 5.3). The next entry that could match is the leader's last
/// entry of the conflicting term. If the leader has none, no entry of that term matches.
void core::backtrack_next_index(progress& peer, const append_rejected& message, const inflight& rejected) {
  auto next = message.conflict_index;
  if (message.conflict_term > term_number{})
    if (const auto last = log_.last_index_of_term(message.conflict_term))
      next = *last + 1;
  peer.become_probe(std::min(next, rejected.previous_index));
  decide(act::backs_up, peer.id, {.kind = because::append_refused, .index = peer.next});
  send_append(peer);
}

// ---- CheckQuorum and deadlines

/// CheckQuorum (thesis 6.2): a leader steps down if no quorum responds. Otherwise its heartbeats would
/// prevent the election of a working leader.
bool core::has_lost_quorum() const { return now_ >= last_quorum_contact() + response_timeout(); }

instant core::last_quorum_contact() const {
  return quorum_value<instant>(now_, [](const progress& peer) { return peer.last_contact(); });
}

instant core::leader_deadline() const {
  const auto& state = std::get<leader>(role_);
  auto deadline =
      std::min(last_quorum_contact() + response_timeout(), advisor_.next_deadline(situation_now()));
  if (state.transfer)
    deadline = std::min(deadline, state.transfer->deadline);
  if (state.read_round)
    deadline = std::min(deadline, state.read_round->retry_at);
  const auto current = view();
  deadline = std::min(deadline, state.policy->next_deadline(current));
  for (const auto& peer : state.followers) {
    const auto heartbeat_at = peer.last_sent + state.policy->heartbeat_interval(current, peer);
    deadline = std::min({deadline, heartbeat_at, peer.next_transfer_at(options_)});
    const bool is_transferee = state.transfer && !state.transfer->timeout_now_sent &&
                               state.transfer->transferee == peer.id && peer.match < log_.last_index() &&
                               peer.state != progress_state::snapshot;
    if (is_transferee || peer.is_catching_up())
      deadline = std::min(deadline, peer.resend_at(now_, options_));
  }
  return deadline;
}

} // namespace troupe::raft
