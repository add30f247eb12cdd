#include "protocol/raft/leadership_advisor.hpp"

#include "protocol/raft/core.hpp"
#include "protocol/raft/membership_planner.hpp"

#include <algorithm>

namespace troupe::raft {

namespace {

bool is_backlog_mostly_one_entry(const core& leader) {
  for (auto index = leader.commit_index() + 1; index <= leader.log().last_index(); ++index)
    if (2 * leader.log().bytes_at(index) > leader.as_leader()->uncommitted_bytes)
      return true;
  return false;
}

/// Whether the voters that respond could elect a leader, and commit, without this one.
bool have_followers_a_quorum(const core& leader, instant now) {
  const auto is_responsive_voter = [&](const progress& peer) {
    return leader.active_configuration().is_voter(peer.id) && !leader.disconnected().contains(peer.id) &&
           now < std::max(peer.last_contact(), peer.matched_at) + 2 * leader.settings().election_timeout_max;
  };
  const auto responsive = std::ranges::count_if(leader.as_leader()->followers, is_responsive_voter);
  return static_cast<std::size_t>(responsive) >= leader.quorum();
}

} // namespace

leadership_advisor::leadership_advisor(const options& opts, instant now)
    : election_timeout_max_(opts.election_timeout_max),
      backoff_(opts.election_timeout_min, opts.max_timeout_scale),
      stalls_(opts.stall_margin, opts.max_timeout_scale, now), backlog_(opts.max_commit_delay) {}

void leadership_advisor::on_report(const apply_progress& report, log_index commit, instant now) {
  stalls_.on_report(report, commit, now);
  fitness_ = report.fitness;
}

void leadership_advisor::on_elected(bool is_transfer, instant now) {
  tenure_ = {.is_stopgap = fitness_.is_unfit && !is_transfer};
  backlog_.on_elected(is_transfer, now);
  backoff_.on_elected(now);
  stalls_.on_elected(now);
}

void leadership_advisor::on_step_end(const core& replica, instant now) {
  if (replica.known_leader() == no_replica)
    backoff_.cancel_commit_sample();
  else
    backoff_.track_commit(replica.log().last_index(), replica.commit_index(), now);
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
duration leadership_advisor::transfer_timeout(const core& leader, instant now) const {
  return leader.settings().election_timeout_min *
         (has_avoidable_backlog(leader, now) ? backoff_.election_scale() : backoff_.replication_scale());
}

// ---- when to campaign

/// The followers see a crash at the same moment, and would split the vote. So they take turns.
std::optional<duration> leadership_advisor::campaign_delay_after_close(const core& follower, instant now) {
  if (record_leader_disconnect(follower, now) || stalls_.should_defer_campaign(now))
    return std::nullopt;
  constexpr int late_ranks = 20;
  const auto rank = (campaigns_late(now) ? late_ranks : 0) + (fitness_.must_hand_over ? late_ranks : 0) +
                    std::ranges::count_if(follower.active_configuration().voters, [&](replica_id voter) {
                      return voter < follower.self() && voter != follower.known_leader();
                    });
  return rank * follower.settings().failover_stagger;
}

/// Returns whether the connection is flapping: it has closed recently, and the same leader came back.
bool leadership_advisor::record_leader_disconnect(const core& follower, instant now) {
  constexpr int quiet_timeouts = 10;
  const bool is_flapping = flapping_term_ == follower.term() && now < flapping_until_;
  flapping_term_ = follower.term();
  flapping_until_ = now + quiet_timeouts * follower.settings().election_timeout_min;
  return is_flapping;
}

/// If latency exceeds the stagger, pre-votes cross and all succeed. So the replica with the shorter log or
/// the higher id withdraws.
bool leadership_advisor::should_yield(const core& replica, replica_id rival, const pre_vote_request& request,
                                      instant now) const {
  const bool has_same_log =
      request.last_index == replica.log().last_index() && request.last_term == replica.log().last_term();
  const bool waits_for_others = campaigns_late(now) && replica.role() == role_kind::follower;
  return replica.active_configuration().is_voter(rival) &&
         (!has_same_log || rival < replica.self() || waits_for_others);
}

// ---- stalls

std::optional<because> leadership_advisor::check_stall(const core& leader, instant now) {
  track_storage_stall(leader, now);
  if (now < stall_deadline(leader))
    return std::nullopt;
  const auto stalled =
      now >= storage_deadline(leader) ? because::disk_stalled : because::state_machine_stalled;
  if (stalls_.is_enabled())
    stalls_.on_step_down(now);
  return stalled;
}

void leadership_advisor::track_storage_stall(const core& leader, instant now) {
  const auto stored = leader.stored_index();
  if (stored == leader.log().last_index() || leader.quorum() == 1) // a sole voter has no successor
    tenure_.stalled_since = never;
  else if (tenure_.stalled_since == never || tenure_.stalled_index != stored)
    tenure_.stalled_since = now;
  tenure_.stalled_index = stored;
}

instant leadership_advisor::storage_deadline(const core& leader) const {
  if (tenure_.stalled_since == never)
    return never;
  // The followers keep committing, and entries cannot be evicted before they are stored.
  const auto& opts = leader.settings();
  const bool has_room = leader.log().cached_bytes() <= opts.max_cached_bytes + opts.max_uncommitted_bytes;
  return tenure_.stalled_since +
         std::max(response_timeout(), has_room ? stalls_.threshold() : duration::zero());
}

instant leadership_advisor::stall_deadline(const core& leader) const {
  return leader.quorum() == 1 ? never : std::min(storage_deadline(leader), stalls_.state_machine_deadline());
}

// ---- backlogs

/// Stepping down also completes a transfer that the backlog has held up.
bool leadership_advisor::check_backlog(const core& leader, instant now) {
  backlog_.track(leader.stored_index(), leader.commit_index(), now);
  if (backlog_.deadline() == never)
    return false;
  const auto& state = *leader.as_leader();
  bool is_overdue = state.transfer && now >= state.transfer->deadline;
  if (now >= backlog_.deadline()) {
    is_overdue |= backlog_.is_lasting(state.uncommitted_bytes);
    backlog_.restart(leader.stored_index(), now);
  }
  if (!is_overdue || !has_avoidable_backlog(leader, now))
    return false;
  backlog_.on_step_down(now);
  return true;
}

bool leadership_advisor::check_backlog_when_deposed(const core& leader, instant now) {
  if (!has_avoidable_backlog(leader, now) ||
      now < backlog_.timed_since() + leader.settings().election_timeout_min)
    return false;
  backlog_.on_step_down(now);
  return true;
}

/// Whether this leader has a backlog that another one might not have.
bool leadership_advisor::has_avoidable_backlog(const core& leader, instant now) const {
  return backlog_.deadline() != never &&
         leader.as_leader()->uncommitted_bytes >= backlog_detector::min_bytes &&
         !is_backlog_mostly_one_entry(leader) && have_followers_a_quorum(leader, now);
}

instant leadership_advisor::next_deadline(const core& leader) const {
  return std::min(stall_deadline(leader), backlog_.deadline());
}

// ---- fitness

/// An unfit replica may have won because it had the only complete log. It leads until a fit one has that too.
replica_id leadership_advisor::choose_successor(const core& leader, instant now) {
  const auto& state = *leader.as_leader();
  tenure_.is_stopgap &= fitness_.is_unfit;
  if (!(tenure_.is_stopgap || fitness_.must_hand_over) || state.transfer ||
      leader.commit_index() < state.term_start || now < next_handover_at_)
    return no_replica;
  const auto successor = pick_transferee(leader, now);
  if (std::ranges::count(fitness_.successors, successor) == 0 ||
      std::ranges::find(state.followers, successor, &progress::id)->match < leader.commit_index())
    return no_replica;
  constexpr int timeouts_between_attempts = 10; // each attempt holds up the writes
  next_handover_at_ = now + timeouts_between_attempts * response_timeout();
  return successor;
}

} // namespace troupe::raft
