#include "actors/node/supervisor/health_monitor.hpp"

#include <algorithm>

namespace troupe::actors {

namespace {

/// A node lags if a voter was further this long ago, plus a part of the age of its backlog. Members that work
/// off the same burst drift apart in proportion to its length.
constexpr duration min_lag = std::chrono::seconds(1);
constexpr int backlog_share = 5;
/// A node whose state machine has been in one call for this long should not become the leader.
constexpr duration max_fit_call_time = std::chrono::seconds(1);
/// A peer that has not reported for this long is no successor.
constexpr duration max_report_age = std::chrono::seconds(1);

/// A leader needs both its state machine and its disk.
log_index progress_of(const member_report& report) { return std::min(report.applied, report.stored); }

} // namespace

/// Beyond the limit, the newest step absorbs the later ones. By then, the node has lagged for minutes.
void index_history::add(log_index index, instant now) {
  constexpr std::size_t max_steps = 4'096;
  if (!steps_.empty() && index <= steps_.back().first)
    return;
  if (steps_.size() < max_steps)
    steps_.emplace_back(index, now);
  else
    steps_.back().first = index;
}

duration index_history::age_beyond(log_index reached, instant now) {
  while (!steps_.empty() && steps_.front().first <= reached)
    steps_.pop_front();
  return steps_.empty() ? duration::zero() : now - steps_.front().second;
}

void health_monitor::on_report(replica_id from, const member_report& report, bool is_voter, instant now) {
  peers_[from] = {report, now};
  if (is_voter)
    best_peer_.add(progress_of(report), now);
}

health_monitor::verdict health_monitor::check(const observation& own, instant now) {
  std::erase_if(peers_, [now](const auto& other) { return now > other.second.received_at + max_report_age; });
  committed_.add(own.log.commit, now);

  verdict result{{}, {own.applied, own.log.stored}, {}};
  const auto reached = progress_of(result.report);
  const auto backlog_age = committed_.age_beyond(reached, now);
  const bool lags = best_peer_.age_beyond(reached, now) >= min_lag + backlog_age / backlog_share;
  const bool waits_for_disk = own.log.stored < own.applied;
  result.health = {!waits_for_disk && (lags || backlog_age >= max_delay), own.log.write_age >= max_delay,
                   own.call_time, own.log.commit, own.applied};
  for (const auto& [id, other] : peers_)
    result.health.reports.emplace(id, other.report);

  const bool replays = !own.has_started && own.applied < own.log.commit;
  auto& fitness = result.fitness;
  fitness.must_hand_over = lags || own.is_disk_full;
  fitness.is_unfit = fitness.must_hand_over || replays || own.is_shutting_down ||
                     own.call_time >= max_fit_call_time || result.health.is_disk_hung;
  fitness.are_successors_ahead = lags;
  choose_successors(fitness, reached);
  // After a restart of all members, the entry of a node's start needs a leader first.
  const bool has_caught_up = !peers_.empty() && std::ranges::all_of(peers_, [&](const auto& other) {
    return progress_of(other.second.report) <= reached;
  });
  result.report.is_fit = !fitness.is_unfit && (own.has_started || has_caught_up) && own.is_voter;
  return result;
}

/// It prefers the one that has got furthest, because a lag of less than a second makes no node unfit.
void health_monitor::choose_successors(raft::leader_fitness& fitness, log_index reached) const {
  log_index furthest;
  for (const auto& [id, other] : peers_) {
    const auto progress = progress_of(other.report);
    if (!other.report.is_fit || (fitness.are_successors_ahead && progress <= reached))
      continue;
    fitness.successors.push_back(id);
    if (progress > furthest)
      fitness.preferred = id;
    furthest = std::max(furthest, progress);
  }
}

} // namespace troupe::actors
