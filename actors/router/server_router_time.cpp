// The router's timekeeping: drives the cluster clock, and asks Raft for an entry when a key expires.

#include "actors/router/server_router.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

namespace troupe::actors {

namespace {

using cluster::cluster_clock;
using std::chrono::milliseconds;

double to_seconds(milliseconds time) { return std::chrono::duration<double>(time).count(); }

std::string describe_skew(milliseconds skew) {
  return fmt::format("{:.1f} s {}", std::abs(to_seconds(skew)), skew.count() > 0 ? "ahead of" : "behind");
}

} // namespace

cluster_clock::context server_router::clock_context(instant at) const {
  return {at, host_.wall_clock(), cluster_.unix_offset(), configuration_.voters};
}

void server_router::poll_clocks() {
  time_.next_poll = now() + cluster_clock::poll_interval;
  for (const auto& peer : contacts())
    if (peer.id != self_.id)
      send_to_peer(peer.id, cluster::clock_request{now()});
  if (leader_ready_)
    apply_adjustment(clock_.adjust(clock_context(now())));
  log_clock_skew();
}

/// Returns whether this new leader knows the time well enough to serve clients.
bool server_router::prepare_leader_clock() {
  if (std::exchange(time_.leader_term, soft_state_.term) != soft_state_.term)
    clock_.become_leader(now());
  const auto context = clock_context(now());
  apply_adjustment(clock_.adjust(context));
  return clock_.is_ready(context);
}

void server_router::apply_adjustment(const cluster_clock::adjustment& adjustment) {
  if (adjustment.downtime > cluster_clock::step_threshold)
    host_.log(log_level::info, fmt::format("advancing log time by {:.1f} s to account for downtime",
                                           to_seconds(adjustment.downtime)));
  if (!adjustment.offset)
    return;
  const auto clocks = configuration_.voters.size() == 1 ? fmt::format("the clock of {} is", self_.name)
                                                        : "the clocks of a majority are";
  host_.log(log_level::warning,
            fmt::format("clock skew: {} {} cluster time; adjusting cluster time and keeping remaining TTLs",
                        clocks, describe_skew(*adjustment.offset - cluster_.unix_offset())));
  // Not retransmitted: if the entry is lost, the error persists and causes another proposal.
  pending_proposals_.push_back({self_.id, 0, 0});
  proposals_.requests.push_back({{"clock/", fmt::format("{}.{}", soft_state_.term.value, log_time().ms)},
                                 command{".clock", std::to_string(adjustment.offset->count())}});
}

/// Logs once when a clock becomes skewed, and once when it recovers.
void server_router::log_clock_skew() {
  const auto report = clock_.skews(clock_context(now()));
  if (!report.majority_agrees && soft_state_.leader == no_replica) // other nodes may still be starting
    return;
  const auto* const reference =
      report.majority_agrees ? "the majority" : "cluster time, and no majority of the clocks agrees";
  for (const auto& [id, skew] : report.skews) {
    const auto* const member = cluster_.find(id);
    if (member == nullptr || member->name.empty())
      continue;
    const auto magnitude = std::chrono::abs(skew);
    if (magnitude > 2 * cluster_clock::step_threshold && time_.skewed.insert(id).second)
      host_.log(log_level::warning, fmt::format("clock skew: the clock of {} is {} {}", member->name,
                                                describe_skew(skew), reference));
    else if (report.majority_agrees && magnitude < cluster_clock::step_threshold &&
             time_.skewed.erase(id) > 0)
      host_.log(log_level::info, fmt::format("the clock of {} agrees with the majority again", member->name));
  }
}

/// Must precede any message that makes Raft append an entry.
void server_router::publish_log_clock() {
  const auto origin = clock_.origin();
  if (origin && std::exchange(time_.published_origin, origin) != origin)
    send(actors_->raft, set_log_clock{origin->count()});
}

/// Keys have to expire even if no client writes. The leader requests one entry and waits for a commit, which
/// may take arbitrarily long. Returns when to check again.
instant server_router::request_expiry() {
  if (!leader_ready_ || time_.is_entry_requested)
    return never;
  const milliseconds remaining(cluster_.next_expiry().ms - log_time().ms);
  if (remaining.count() > 0)
    return remaining > cluster_clock::poll_interval ? never : now() + remaining;
  time_.is_entry_requested = true;
  send(actors_->raft, advance_time{});
  return never;
}

/// Timers cannot be cancelled, so a new one is set only if all pending ones fire too late.
void server_router::arm_expiry_timer() {
  constexpr milliseconds resolution(1);
  const auto deadline = std::min(time_.next_poll, request_expiry());
  if (!time_.timers.empty() && time_.timers.back() <= deadline + resolution)
    return;
  time_.timers.push_back(deadline);
  send_at(deadline, expiry_tick{});
}

} // namespace troupe::actors
