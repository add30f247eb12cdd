#include "protocol/raft/core.hpp"

#include "protocol/invariant.hpp"
#include "protocol/raft/quorum.hpp"
#include "protocol/splitmix64.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::raft {

namespace {

/// The largest term increase that one message may cause: seven weeks of one election per millisecond. Without
/// a limit, one forged message could exhaust the terms and prevent all future elections.
constexpr std::uint64_t max_term_jump = std::uint64_t{1} << 32;

duration random_between(duration low, duration high, std::uint64_t& state) {
  const auto span = static_cast<std::uint64_t>((high - low).count()) + 1;
  return low + duration(static_cast<duration::rep>(splitmix64_next(state) % span));
}

} // namespace

core::core(replica_id self, configuration initial, const options& opts, instant now, stored_state recovered)
    : self_(self), options_(opts), rng_state_(opts.seed ^ (std::uint64_t{self.value} << 32)),
      advisor_(opts, now), hard_state_(recovered.hard_state), log_(opts.entry_size, recovered.source),
      snapshot_(recovered.snapshot), now_(now) {
  if (const auto valid = validate_options(opts); !valid)
    throw invariant_violation(valid.error());
  if (snapshot_) {
    log_.reset(snapshot_->last_index, snapshot_->last_term);
    initial = snapshot_->configuration;
    effects_.install_snapshot = snapshot_;
    last_timestamp_ = snapshot_->time;
  }
  require(!initial.voters.empty(), "configuration has no voters");
  commit_ = log_.base_index();
  configurations_.emplace_back(log_.base_index(), std::move(initial));
  restore_log(recovered);
  require(log_.last_term() <= hard_state_.term, "last log term {} exceeds the stored term {}",
          log_.last_term().value, hard_state_.term.value);
  recovered_commit_ = recovered.commit;
  require(recovered_commit_ <= log_.last_index(), "last log index {} is below the stored commit index {}",
          log_.last_index().value, recovered_commit_.value);
  stored_ = log_.last_index();
  // A leader's lease may rely on a response sent just before the restart. This cannot apply on the first
  // start. Drill: pitfall-02-stickiness-after-restart.
  sticks_until_ = hard_state_.term > term_number{} ? now + opts.election_timeout_min : now;
  // Promises are not stored, so assume one from just before the restart.
  promised_until_ = can_self_elect() ? now : now + opts.promise_time;
  election_deadline_ =
      now + opts.startup_delay +
      random_between(duration::zero(), opts.election_timeout_max - opts.election_timeout_min, rng_state_);
  if (hard_state_.term > term_number{})
    restart_election_timer();
  if (can_self_elect())
    election_deadline_ = now;
}

void core::restore_log(stored_state& recovered) {
  for (const auto& entry : recovered.evicted_outline) {
    log_.append_evicted(entry->index - 1, log_.last_term());
    log_.append_evicted(entry->index, entry->term);
    if (const auto* config = std::get_if<configuration>(&entry->payload))
      configurations_.emplace_back(entry->index, *config);
  }
  if (recovered.has_evicted_entries()) {
    log_.append_evicted(recovered.entries.front()->index - 1, log_.last_term());
    require(log_.last_index() <= recovered.commit, "entry {} is evicted, but not committed",
            log_.last_index().value);
    effects_.replay_up_to = commit_ = log_.last_index();
  }
  for (auto& entry : recovered.entries) {
    // An oversized entry could not be replicated, and would block all later commits.
    append_to_log(std::move(entry));
    require(log_.bytes_at(log_.last_index()) <= options_.entry_size_limit(),
            "entry {} takes {} bytes, but the limit is {}: the log was written with a different transport",
            log_.last_index().value, log_.bytes_at(log_.last_index()), options_.entry_size_limit());
  }
  effects_.write = {};
}

/// Whether this replica may become leader without waiting for an election timeout. Being the sole voter is
/// not enough: a leader that removed itself keeps serving lease reads until its removal commits. Drill:
/// members-sole-voter-waits-for-lease.
bool core::can_self_elect() const {
  const bool is_config_committed = configurations_.back().first <= std::max(commit_, recovered_commit_);
  const bool had_no_other_leader = hard_state_.term == term_number{} || hard_state_.voted_for == self_;
  return is_voter() && quorum() == 1 && is_config_committed && had_no_other_leader;
}

effects core::step(instant now, input in, wall_time log_time) {
  require(now >= now_, "clock moved backwards by {} ns", (now_ - now).count());
  now_ = now;
  log_time_ = log_time;
  const auto before = soft_state();
  const auto previous_hard_state = hard_state_;
  commit_up_to(std::exchange(recovered_commit_, {}), false); // the leader that committed these has replied
  std::visit([this](auto& event) { handle(event); }, in);
  leader_step();
  advisor_.on_step_end(known_leader() != no_replica, log_.last_index(), commit_, now_);
  log_.evict(std::min(commit_, stored_), options_.max_cached_bytes);
  if (hard_state_ != previous_hard_state)
    effects_.write.hard_state = hard_state_;
  effects_.write.commit = commit_;
  if (soft_state() != before)
    effects_.soft_state = soft_state();
  effects_.next_deadline = next_deadline();
  return std::exchange(effects_, {});
}

// ---- inputs

void core::handle(received& in) {
  if (in.from == self_)
    return reject("message from self");
  if (in.from == no_replica)
    return reject("message without a sender");
  const auto term = std::visit([](const auto& message) { return message.term.value; }, in.message);
  if (term > hard_state_.term.value + max_term_jump)
    return reject(
        fmt::format("term {} is too far ahead of the current term {}", term, hard_state_.term.value));
  disconnected_.erase(in.from);
  std::visit([&](auto& message) { on_message(in.from, message); }, in.message);
}

void core::handle(stored& in) {
  advisor_.on_stored(in.latency, now_);
  if (election_deadline_ == never)
    restart_election_timer(advisor_.election_scale());
  // Ignore the completion if the entry was overwritten in the meantime.
  if (log_.term_at(in.index) == in.term)
    stored_ = std::max(stored_, in.index);
  if (in.received.data)
    install_snapshot(std::move(in.received));
}

void core::handle(deadline_passed&) {
  if (role() == role_kind::leader)
    return;
  if (now_ >= election_deadline_)
    start_pre_vote();
  else if (votes() && now_ >= votes()->retry_at)
    role() == role_kind::candidate ? request_votes() : request_pre_votes();
}

// ---- terms and roles

/// Steps down on a higher term (section 5.1). Returns false if `term` is stale.
bool core::observe_term(replica_id from, term_number term) {
  if (term > hard_state_.term)
    enter_term(from, term);
  else if (term < hard_state_.term)
    decide(act::disregards_message, from,
           {.kind = because::older_term, .term = term, .own_term = hard_state_.term});
  return term == hard_state_.term;
}

/// Becomes a follower in a later term, which a message of `from` has shown.
void core::enter_term(replica_id from, term_number term) {
  rationale why{.kind = because::newer_term, .term = term, .own_term = hard_state_.term};
  if (const auto* const state = as_leader()) {
    if (state->transfer && state->transfer->timeout_now_sent && state->transfer->transferee == from)
      why = {.kind = state->transfer->cause};
    effects_.has_abandoned_backlog = advisor_.check_backlog_when_deposed(situation_now());
  }
  decide(as_leader() ? act::steps_down : act::enters_term, from, why);
  become_follower(term);
}

void core::become_follower(term_number term) {
  require(term >= hard_state_.term, "term decreased from {} to {}", hard_state_.term.value, term.value);
  const bool was_leader = role() == role_kind::leader;
  if (was_leader)
    reject_reads(reject_reason::not_leader);
  // Only a new term clears the vote. A candidate or a leader that steps down within its term has voted for
  // itself, and a second vote could elect a second leader. Drill: pitfall-01-step-down-keeps-vote.
  if (term > hard_state_.term)
    hard_state_ = {.term = term, .voted_for = no_replica};
  role_ = follower{};
  if (was_leader)
    restart_election_timer();
}

void core::restart_election_timer(int scale) {
  const auto drawn = random_between(options_.election_timeout_min, options_.election_timeout_max, rng_state_);
  election_deadline_ = now_ + advisor_.election_timeout(drawn, scale, now_);
}

replica_id core::known_leader() const {
  if (const auto* state = std::get_if<follower>(&role_))
    return state->leader;
  return role() == role_kind::leader ? self_ : no_replica;
}

/// A voter of the latest configuration may campaign. So may a voter whose removal is uncommitted, because the
/// cluster may need its log (thesis 4.2.2). Its own vote then does not count.
bool core::may_campaign() const {
  const auto uncommitted = std::find_if(configurations_.begin(), configurations_.end(),
                                        [this](const auto& config) { return config.first > commit_; });
  const auto last_committed = uncommitted == configurations_.begin() ? uncommitted : std::prev(uncommitted);
  return std::any_of(last_committed, configurations_.end(),
                     [this](const auto& config) { return config.second.is_voter(self_); });
}

std::size_t core::quorum() const { return quorum_size(active_configuration().voters.size()); }

const vote_tracker* core::votes() const {
  if (const auto* election = std::get_if<candidate>(&role_))
    return &election->votes;
  const auto* pre_vote = std::get_if<pre_candidate>(&role_);
  return pre_vote ? &pre_vote->votes : nullptr;
}

situation core::situation_now() const {
  return {.options = options_,
          .configuration = active_configuration(),
          .log = log_,
          .disconnected = disconnected_,
          .leading = as_leader(),
          .self = self_,
          .known_leader = known_leader(),
          .role = role(),
          .term = term(),
          .commit = commit_,
          .stored = stored_,
          .quorum = quorum(),
          .now = now_};
}

void core::require_role(role_kind expected, std::string_view activity) const {
  require(role() == expected, "a {} {}", to_string(role()), activity);
}

instant core::next_deadline() const {
  if (role() == role_kind::leader)
    return leader_deadline();
  return votes() ? std::min(election_deadline_, votes()->retry_at) : election_deadline_;
}

// ---- the log

/// A configuration takes effect when it enters the log, and ends if it is truncated (thesis 4.1). Its commit
/// therefore proves that a majority uses it, which the next change relies on. A replica that waited to learn
/// of the commit could fall two changes behind, and form a majority of its own. Drills:
/// members-change-needs-new-majority and members-removal-undone.
void core::append_to_log(entry_ptr entry, std::size_t bytes) {
  if (const auto* config = std::get_if<configuration>(&entry->payload))
    configurations_.emplace_back(entry->index, *config);
  last_timestamp_ = std::max(last_timestamp_, entry->time);
  effects_.write.entries.push_back(entry);
  log_.append(std::move(entry), bytes);
}

/// Appends a new entry in the current term.
void core::append_new(payload data, std::size_t bytes, std::optional<wall_time> timestamp) {
  require_role(role_kind::leader, "creates an entry");
  append_to_log(std::make_shared<entry>(entry{hard_state_.term, log_.last_index() + 1, std::move(data),
                                              timestamp.value_or(std::max(last_timestamp_, log_time_))}),
                bytes);
}

void core::truncate_log_after(log_index index) {
  require_role(role_kind::follower, "truncates its log");
  require(index >= commit_, "committed entry {} would be lost by truncating after index {}", commit_.value,
          index.value);
  advisor_.on_truncated();
  log_.truncate_after(index);
  stored_ = std::min(stored_, index);
  while (configurations_.back().first > index)
    configurations_.pop_back();
  effects_.write.truncate_after = index;
}

/// Advances the commit index, and emits the newly committed entries.
/// @param should_reply  whether this replica replies to their clients
void core::commit_up_to(log_index index, bool should_reply) {
  if (index <= commit_)
    return;
  require(index <= log_.last_index(), "commit index {} exceeds last log index {}", index.value,
          log_.last_index().value);
  require(effects_.committed.empty() || effects_.reply_to_clients == should_reply,
          "one step committed entries on behalf of two leaders");
  log_.copy(commit_ + 1, index, effects_.committed);
  effects_.reply_to_clients = should_reply;
  commit_ = index;
  if (incoming_snapshot_ && incoming_snapshot_->header.last_index <= commit_)
    abandon_incoming_snapshot(); // appends have made it obsolete
}

/// Advances the commit index to one that `from` has reported. Another leader replies to the clients.
void core::adopt_commit(replica_id from, log_index index) {
  if (index <= commit_)
    return;
  decide(act::commits, from,
         {.kind = role() == role_kind::follower ? because::reported_committed : because::voter_knows_commit,
          .index = index});
  commit_up_to(index, false);
}

void core::send(replica_id to, peer_message message) {
  effects_.send_now.push_back({to, std::move(message)});
}

void core::send_after_persist(replica_id to, peer_message message) {
  effects_.send_after_persist.push_back({to, std::move(message)});
}

} // namespace troupe::raft
