#include "server/replication/pace_tracker.hpp"

namespace troupe::replication {

namespace {

using namespace std::chrono_literals;

/// A longer round trip is taken for a queue.
constexpr duration max_round_trip = 300ms;
/// A member has caught up if it trails this node by no more than this, beyond its round trip.
constexpr duration max_lag = 300ms;
/// A member that is left out has this many times the largest debt, so a job that keeps trying it loses
/// little.
constexpr int penalty = 4;

} // namespace

// ---- events

void pace_tracker::set_members(const std::map<replica_id, pace_rule>& rules) {
  std::erase_if(members_, [&](const auto& known) { return !rules.contains(known.first); });
  for (const auto& [id, rule] : rules)
    members_[id].rule = rule;
}

void pace_tracker::on_applied(log_index index, instant now) {
  if (!history_.empty() && now < history_.back().first + 1ms)
    history_.back().second = index;
  else if (history_.empty() || history_.back().second != index)
    history_.emplace_back(now, index);
  while (history_.size() > 1 && history_[1].first + max_round_trip + max_lag <= now)
    history_.pop_front();
}

void pace_tracker::on_asked(instant now) {
  for (auto& [id, node] : members_)
    if (id != self_)
      node.unanswered_since = std::min(node.unanswered_since, now);
}

void pace_tracker::on_report(replica_id from, const cluster::progress_report& report, instant now) {
  const auto found = members_.find(from);
  if (found == members_.end())
    return;
  auto& node = found->second;
  if (report.snapshot_bytes != 0 && report.snapshot_bytes != node.report.snapshot_bytes)
    node.excused_until = now + max_wait_;
  node.report = report;
  node.unanswered_since = never;
}

void pace_tracker::on_round_trip(replica_id peer, duration time, instant now) {
  if (const auto found = members_.find(peer); found != members_.end())
    found->second.round_trip.add(time, now);
}

void pace_tracker::set_held_up(bool is_held_up, instant now) {
  if (is_held_up == awaited_.has_value())
    return;
  charge_debts(now);
  awaited_ = is_held_up ? std::optional(applied_at(now)) : std::nullopt;
}

// ---- conclusions

duration pace_tracker::allowed_delay(const member& node) {
  return std::min(node.round_trip.value(), max_round_trip);
}

/// Before the history begins, returns its first index.
log_index pace_tracker::applied_at(instant time) const {
  if (history_.empty())
    return {};
  const auto later =
      std::ranges::upper_bound(history_, time, {}, [](const auto& past) { return past.first; });
  return (later == history_.begin() ? later : std::prev(later))->second;
}

bool pace_tracker::has_caught_up(const member& node, instant now) const {
  return node.report.applied >= applied_at(now - (allowed_delay(node) + max_lag));
}

void pace_tracker::update(instant now) {
  charge_debts(now);
  for (auto& [id, node] : members_) {
    node.progress = node.report.applied + (applied_at(now) - applied_at(now - allowed_delay(node)));
    node.is_behind = awaited_ && node.progress < *awaited_;
    node.standing = next_standing(node, now);
  }
  find_slowest(now);
}

/// Nobody is to blame while most members are behind, nor is a member that its snapshot excuses.
void pace_tracker::charge_debts(instant now) {
  const auto elapsed = now - std::exchange(charged_at_, now);
  const auto behind = std::ranges::count_if(members_, [](const auto& known) {
    return known.second.is_behind && known.second.standing != standing::absent;
  });
  for (auto& [id, node] : members_) {
    const bool is_to_blame = node.is_behind && 2 * behind < std::ssize(members_) &&
                             node.standing == standing::pacing && now >= node.excused_until;
    // A long step of this node says nothing about the others.
    node.debt = is_to_blame ? node.debt + std::min(elapsed, max_wait_ / 2)
                            : std::max(node.debt - elapsed, duration(0));
  }
}

pace_tracker::standing pace_tracker::next_standing(member& node, instant now) const {
  const bool is_silent =
      node.unanswered_since != never && now >= node.unanswered_since + max_wait_ + allowed_delay(node);
  if (node.rule == pace_rule::never || (is_silent && node.standing != standing::slow))
    return standing::absent;
  if (node.standing == standing::pacing && node.debt >= max_wait_)
    node.debt = penalty * max_wait_;
  if (node.rule == pace_rule::if_most_lag || node.debt >= max_wait_)
    return standing::slow;
  const bool stays_out =
      node.standing == standing::slow && (node.debt > duration(0) || !has_caught_up(node, now));
  return stays_out ? standing::slow : standing::pacing;
}

/// Only a minority is left out for slowness: those that are furthest behind.
void pace_tracker::find_slowest(instant now) {
  const auto is_in_slow_minority = [this](replica_id id, const member& node) {
    const auto slower = std::ranges::count_if(members_, [&](const auto& other) {
      return other.second.standing == standing::slow &&
             std::pair(other.second.progress, other.first) < std::pair(node.progress, id);
    });
    return node.standing == standing::slow && 2 * (slower + 1) < std::ssize(members_);
  };
  applied_everywhere_ = applied_at(now);
  for (auto& [id, node] : members_) {
    const bool is_slow = is_in_slow_minority(id, node);
    const bool is_out = node.standing == standing::absent || (is_slow && id != leader_);
    node.is_too_slow = is_slow && !has_caught_up(node, now);
    if (!is_out && node.progress < applied_everywhere_) {
      applied_everywhere_ = node.progress;
      slowest_ = id;
    } else if (id == slowest_ && (is_out || node.progress > applied_at(now))) {
      slowest_ = self_;
    }
  }
}

} // namespace troupe::replication
