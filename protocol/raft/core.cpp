#include "protocol/raft/core.hpp"

#include "protocol/invariant.hpp"
#include "protocol/raft/quorum.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::raft {

namespace {

/// splitmix64, which yields the same sequence on every platform.
std::uint64_t next_random(std::uint64_t& state) {
  state += 0x9E3779B97F4A7C15U;
  auto z = state;
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9U;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBU;
  return z ^ (z >> 31);
}

/// The largest term increase that one message may cause: seven weeks of one election per millisecond. Without
/// a limit, one forged message could exhaust the terms and prevent all future elections.
constexpr std::uint64_t most_terms_ahead = std::uint64_t{1} << 32;

duration random_between(duration low, duration high, std::uint64_t& state) {
  const auto span = static_cast<std::uint64_t>((high - low).count()) + 1;
  return low + duration(static_cast<duration::rep>(next_random(state) % span));
}

} // namespace

core::core(replica_id self, configuration initial, const options& o, instant now, stored_state found)
    : self_(self), options_(o), random_(o.seed ^ (std::uint64_t{self.value} << 32)), hard_(found.hard_state),
      log_(o.weigh), snapshot_(std::move(found.snapshot)), now_(now) {
  if (const auto fault = find_fault(o))
    throw broken_invariant(*fault);
  if (snapshot_) {
    log_.reset(snapshot_->last_index, snapshot_->last_term);
    initial = snapshot_->configuration;
    out_.install = snapshot_;
    see_time_of(*snapshot_);
  }
  require(!initial.voters.empty(), "configuration has no voters");
  commit_ = log_.base_index();
  configurations_.emplace_back(log_.base_index(), std::move(initial));
  for (auto& e : found.entries) {
    // An oversized entry could not be replicated, and would block all later commits.
    append_to_log(std::move(e));
    require(log_.bytes_at(log_.last_index()) <= options_.largest_entry(),
            "entry {} takes {} bytes, but the limit is {}: the log was written with a different transport",
            log_.last_index().value, log_.bytes_at(log_.last_index()), options_.largest_entry());
  }
  out_.write = {};
  require(log_.last_term() <= hard_.term, "last log term {} exceeds the stored term {}",
          log_.last_term().value, hard_.term.value);
  found_commit_ = found.commit;
  require(found_commit_ <= log_.last_index(), "last log index {} is below the stored commit index {}",
          log_.last_index().value, found_commit_.value);
  stored_ = log_.last_index();
  // A leader's lease may rely on a response sent just before the restart. This cannot apply on the first
  // start.
  loyal_until_ = hard_.term > term_number{} ? now + o.election_timeout_min : now;
  election_deadline_ =
      now + o.start_quiet +
      random_between(duration::zero(), o.election_timeout_max - o.election_timeout_min, random_);
  if (hard_.term > term_number{})
    restart_election_timer();
  if (leads_alone())
    election_deadline_ = now;
}

/// Restores log time from a snapshot, since no timestamped entry may follow it.
void core::see_time_of(const snapshot& s) {
  if (!options_.make_snapshot_reader)
    return;
  constexpr std::size_t head_bytes = 256; // the timestamp is at the start of the snapshot
  const auto reader = options_.make_snapshot_reader();
  reader->read(std::string_view(s.data).substr(0, head_bytes), false);
  last_timestamp_ = std::max(last_timestamp_, reader->time());
}

/// Whether this replica may become leader without waiting for an election timeout. Being the sole voter is
/// not enough: a leader that removed itself keeps serving lease reads until its removal commits.
bool core::leads_alone() const {
  const bool is_settled = configurations_.back().first <= std::max(commit_, found_commit_);
  const bool has_led = hard_.term == term_number{} || hard_.voted_for == self_;
  return is_voter() && quorum() == 1 && is_settled && has_led;
}

effects core::step(instant now, input in, wall_time log_time) {
  require(now >= now_, "clock moved backwards by {} ns", (now_ - now).count());
  now_ = now;
  log_time_ = log_time;
  const auto before = standing();
  const auto hard_before = hard_;
  commit_up_to(std::exchange(found_commit_, {}), false); // the leader that committed these has replied
  std::visit([this](auto& i) { take(i); }, in);
  lead();
  measure_commit_latency();
  if (hard_ != hard_before)
    out_.write.hard_state = hard_;
  out_.write.commit = commit_;
  if (standing() != before)
    out_.standing = standing();
  out_.next_deadline = next_deadline();
  return std::exchange(out_, {});
}

void core::measure_commit_latency() {
  if (known_leader() == nobody)
    backoff_.cancel_commit_sample();
  else
    backoff_.track_commit(log_.last_index(), commit_, now_);
}

// ---- inputs

void core::take(received& in) {
  if (in.from == self_)
    return refuse("message from self");
  const auto term = std::visit([](const auto& m) { return m.term.value; }, in.message);
  if (term > hard_.term.value + most_terms_ahead)
    return refuse(fmt::format("term {} is too far ahead of the current term {}", term, hard_.term.value));
  std::visit([&](auto& m) { on(in.from, m); }, in.message);
}

void core::take(stored& in) {
  backoff_.on_stored(in.latency, now_);
  if (election_deadline_ == never)
    restart_election_timer(backoff_.election_scale());
  // Ignore the completion if the entry was overwritten in the meantime.
  if (log_.term_at(in.index) == in.term)
    stored_ = std::max(stored_, in.index);
}

void core::take(deadline_passed&) {
  if (role() == role_kind::leader)
    return;
  if (now_ >= election_deadline_)
    start_pre_vote();
  else if (const auto* c = std::get_if<candidate>(&role_); c && now_ >= c->ask_again_at)
    ask_for_votes();
  else if (const auto* p = std::get_if<pre_candidate>(&role_); p && now_ >= p->ask_again_at)
    ask_for_pre_votes();
}

// ---- terms and roles

/// Steps down on a higher term (section 5.1). Returns false if `term` is stale.
bool core::observe_term(term_number term) {
  if (term > hard_.term)
    become_follower(term, nobody);
  return term == hard_.term;
}

void core::become_follower(term_number term, replica_id leader) {
  require(term >= hard_.term, "term decreased from {} to {}", hard_.term.value, term.value);
  const bool led = role() == role_kind::leader;
  if (led)
    refuse_reads(refusal::not_leader);
  // Only a new term clears the vote; stepping down within a term does not.
  if (term > hard_.term)
    hard_ = {term, nobody};
  role_ = follower{leader, {}};
  if (led)
    restart_election_timer();
}

void core::restart_election_timer(int scale) {
  election_deadline_ =
      now_ + scale * random_between(options_.election_timeout_min, options_.election_timeout_max, random_);
}

replica_id core::known_leader() const {
  if (const auto* f = std::get_if<follower>(&role_))
    return f->leader;
  return role() == role_kind::leader ? self_ : nobody;
}

/// A voter of the latest configuration may campaign. So may a voter whose removal is uncommitted, because the
/// cluster may need its log (thesis 4.2.2). Its own vote then does not count.
bool core::may_campaign() const {
  const auto uncommitted = std::find_if(configurations_.begin(), configurations_.end(),
                                        [this](const auto& c) { return c.first > commit_; });
  const auto last_committed = uncommitted == configurations_.begin() ? uncommitted : std::prev(uncommitted);
  return std::any_of(last_committed, configurations_.end(),
                     [this](const auto& c) { return c.second.is_voter(self_); });
}

std::size_t core::quorum() const { return quorum_size(active_configuration().voters.size()); }

instant core::next_deadline() const {
  if (role() == role_kind::leader)
    return leader_deadline();
  if (const auto* c = std::get_if<candidate>(&role_))
    return std::min(election_deadline_, c->ask_again_at);
  if (const auto* p = std::get_if<pre_candidate>(&role_))
    return std::min(election_deadline_, p->ask_again_at);
  return election_deadline_;
}

// ---- the log

void core::append_to_log(entry_ptr e, std::size_t bytes) {
  if (const auto* c = std::get_if<configuration>(&e->payload))
    configurations_.emplace_back(e->index, *c);
  last_timestamp_ = std::max(last_timestamp_, e->time);
  out_.write.entries.push_back(e);
  log_.append(std::move(e), bytes);
}

/// Appends a new entry in the current term. Leader only.
void core::append_new(payload p, std::size_t bytes) {
  append_to_log(std::make_shared<entry>(entry{hard_.term, log_.last_index() + 1, std::move(p),
                                              std::max(last_timestamp_, log_time_)}),
                bytes);
}

void core::truncate_log_behind(log_index index) {
  require(index >= commit_, "committed entry {} would be lost by truncating after index {}", commit_.value,
          index.value);
  log_.truncate_behind(index);
  stored_ = std::min(stored_, index);
  while (configurations_.back().first > index)
    configurations_.pop_back();
  out_.write.truncate_behind = index;
}

/// Advances the commit index, and emits the newly committed entries.
/// @param should_reply  whether this replica replies to their clients
void core::commit_up_to(log_index index, bool answer) {
  if (index <= commit_)
    return;
  require(index <= log_.last_index(), "commit index {} exceeds last log index {}", index.value,
          log_.last_index().value);
  require(out_.committed.empty() || out_.answer_committed == answer,
          "one step committed entries on behalf of two leaders");
  log_.copy(commit_ + 1, index, out_.committed);
  out_.answer_committed = answer;
  commit_ = index;
  if (arriving_ && arriving_->last_index <= commit_) // appends have made the snapshot obsolete
    arriving_.reset();
}

} // namespace troupe::raft
