#include "protocol/raft/leadership_advisor.hpp"

#include <algorithm>

namespace troupe::raft {

namespace {

bool is_backlog_mostly_one_entry(const situation& leader) {
  for (auto index = leader.commit + 1; index <= leader.log.last_index(); ++index)
    if (2 * leader.log.bytes_at(index) > leader.leading->uncommitted_bytes)
      return true;
  return false;
}

/// Whether the voters that respond could elect a leader, and commit, without this one.
bool have_followers_a_quorum(const situation& leader) {
  const auto is_responsive_voter = [&](const progress& peer) {
    return leader.configuration.is_voter(peer.id) && !leader.disconnected.contains(peer.id) &&
           leader.now <
               std::max(peer.last_contact(), peer.matched_at) + 2 * leader.options.election_timeout_max;
  };
  const auto responsive = std::ranges::count_if(leader.leading->followers, is_responsive_voter);
  return static_cast<std::size_t>(responsive) >= leader.quorum;
}

} // namespace

leadership_advisor::leadership_advisor(const options& opts, instant now)
    : election_timeout_max_(opts.election_timeout_max),
      backoff_(opts.election_timeout_min, opts.max_timeout_scale),
      stalls_(opts.stall_margin, opts.max_timeout_scale, now), backlog_(opts.max_commit_delay) {}

void leadership_advisor::on_report(const apply_progress& report, log_index commit, instant now) {
  stalls_.on_report(report, commit, now);
  if (report.fitness)
    on_fitness(*report.fitness);
}

void leadership_advisor::on_elected(bool is_transfer, instant now) {
  tenure_ = {.is_stopgap = fitness_.is_unfit && !is_transfer};
  backlog_.on_elected(is_transfer, now);
  backoff_.on_elected(now);
  stalls_.on_elected(now);
}

void leadership_advisor::on_step_end(bool knows_leader, log_index last, log_index commit, instant now) {
  if (knows_leader)
    backoff_.track_commit(last, commit, now);
  else
    backoff_.cancel_commit_sample();
}

// ---- timeouts

duration leadership_advisor::election_timeout(duration drawn, int scale, instant now) const {
  // Leaves the others time for two attempts. This replica still campaigns, as it may be the only one that can
  // win.
  constexpr int stalled_scale = 3;
  if (stalls_.should_defer_campaign(now))
    scale = std::max(scale, stalled_scale);
  if (scale == 1 && campaigns_late(now)) // after the first attempt of all others
    return drawn + election_timeout_max_ / 2;
  return scale * drawn;
}

/// Behind a backlog, the timeout leads to a step-down, and must not grow with the latency that this causes.
duration leadership_advisor::transfer_timeout(const situation& leader) const {
  return leader.options.election_timeout_min *
         (has_avoidable_backlog(leader) ? backoff_.election_scale() : backoff_.replication_scale());
}

// ---- when to campaign

/// The followers see a crash at the same moment, and would split the vote. So they take turns.
std::optional<duration> leadership_advisor::campaign_delay_after_close(const situation& follower) {
  if (record_leader_disconnect(follower) || stalls_.should_defer_campaign(follower.now))
    return std::nullopt;
  constexpr int late_ranks = 20;
  const auto rank = (campaigns_late(follower.now) ? late_ranks : 0) +
                    (fitness_.must_hand_over ? late_ranks : 0) +
                    std::ranges::count_if(follower.configuration.voters, [&](replica_id voter) {
                      return voter < follower.self && voter != follower.known_leader;
                    });
  return rank * follower.options.failover_stagger;
}

/// Returns whether the connection is flapping: it has closed recently, and the same leader came back.
bool leadership_advisor::record_leader_disconnect(const situation& follower) {
  constexpr int quiet_timeouts = 10;
  const bool is_flapping = flapping_term_ == follower.term && follower.now < flapping_until_;
  flapping_term_ = follower.term;
  flapping_until_ = follower.now + quiet_timeouts * follower.options.election_timeout_min;
  return is_flapping;
}

/// If latency exceeds the stagger, pre-votes cross and all succeed. So the replica with the shorter log or
/// the higher id withdraws.
bool leadership_advisor::should_yield(const situation& replica, replica_id rival,
                                      const pre_vote_request& request) const {
  const bool has_same_log =
      request.last_index == replica.log.last_index() && request.last_term == replica.log.last_term();
  const bool waits_for_others = campaigns_late(replica.now) && replica.role == role_kind::follower;
  return replica.configuration.is_voter(rival) && (!has_same_log || rival < replica.self || waits_for_others);
}

// ---- stalls

std::optional<because> leadership_advisor::check_stall(const situation& leader) {
  track_storage_stall(leader);
  if (leader.now < stall_deadline(leader))
    return std::nullopt;
  const auto stalled =
      leader.now >= storage_deadline(leader) ? because::disk_stalled : because::state_machine_stalled;
  if (stalls_.is_enabled())
    stalls_.on_step_down(leader.now);
  return stalled;
}

void leadership_advisor::track_storage_stall(const situation& leader) {
  const auto stored = leader.stored;
  if (stored == leader.log.last_index() || leader.quorum == 1) // a sole voter has no successor
    tenure_.stalled_since = never;
  else if (tenure_.stalled_since == never || tenure_.stalled_index != stored)
    tenure_.stalled_since = leader.now;
  tenure_.stalled_index = stored;
}

instant leadership_advisor::storage_deadline(const situation& leader) const {
  if (tenure_.stalled_since == never)
    return never;
  // The followers keep committing, and entries cannot be evicted before they are stored.
  const auto& opts = leader.options;
  const bool has_room = leader.log.cached_bytes() <= opts.max_cached_bytes + opts.max_uncommitted_bytes;
  return tenure_.stalled_since +
         std::max(response_timeout(), has_room ? stalls_.threshold() : duration::zero());
}

instant leadership_advisor::stall_deadline(const situation& leader) const {
  return leader.quorum == 1 ? never : std::min(storage_deadline(leader), stalls_.state_machine_deadline());
}

// ---- backlogs

/// Stepping down also completes a transfer that the backlog has held up.
bool leadership_advisor::check_backlog(const situation& leader) {
  backlog_.track(leader.stored, leader.commit, leader.now);
  if (backlog_.deadline() == never)
    return false;
  const auto& state = *leader.leading;
  bool is_overdue = state.transfer && leader.now >= state.transfer->deadline;
  if (leader.now >= backlog_.deadline()) {
    is_overdue |= backlog_.is_lasting(state.uncommitted_bytes);
    backlog_.restart(leader.stored, leader.now);
  }
  if (!is_overdue || !has_avoidable_backlog(leader))
    return false;
  backlog_.on_step_down(leader.now);
  return true;
}

bool leadership_advisor::check_backlog_when_deposed(const situation& leader) {
  if (!has_avoidable_backlog(leader) ||
      leader.now < backlog_.timed_since() + leader.options.election_timeout_min)
    return false;
  backlog_.on_step_down(leader.now);
  return true;
}

/// Whether this leader has a backlog that another one might not have.
bool leadership_advisor::has_avoidable_backlog(const situation& leader) const {
  return backlog_.deadline() != never && leader.leading->uncommitted_bytes >= backlog_detector::min_bytes &&
         !is_backlog_mostly_one_entry(leader) && have_followers_a_quorum(leader);
}

instant leadership_advisor::next_deadline(const situation& leader) const {
  return std::min(stall_deadline(leader), backlog_.deadline());
}

// ---- fitness

/// An unfit replica may have won because it had the only complete log. It leads until a fit one has that too.
bool leadership_advisor::wants_successor(const situation& leader) {
  tenure_.is_stopgap &= fitness_.is_unfit;
  return (tenure_.is_stopgap || fitness_.must_hand_over) && !leader.leading->transfer &&
         leader.commit >= leader.leading->term_start && leader.now >= next_handover_at_;
}

bool leadership_advisor::approve_successor(const situation& leader, replica_id successor) {
  if (std::ranges::count(fitness_.successors, successor) == 0 ||
      std::ranges::find(leader.leading->followers, successor, &progress::id)->match < leader.commit)
    return false;
  const int timeouts_between_attempts = fitness_.are_successors_ahead ? 1 : 10; // each holds up the writes
  next_handover_at_ = leader.now + timeouts_between_attempts * response_timeout();
  return true;
}

} // namespace troupe::raft
