// Measures how long the replicas wait, and whether they wake up by themselves.

#include "testkit/diagnosis/raft_run.hpp"
#include "testkit/diagnosis/statistics.hpp"

#include <utility>

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

/// Scripts need time for round trips, even if a faulty timer expires at any moment.
constexpr duration min_election_timeout = 150ms;
/// A message that is sent this soon after another has arrived may have been caused by it.
constexpr duration wake_up_time = 2ms;
constexpr double min_woken = 0.9;

/// Counts the rounds of campaigns and of heartbeats, and how many began just as a message arrived.
void count_wake_ups(const raft_run& run, share& campaigns, share& heartbeats) {
  std::vector<std::set<instant>> requests(run.observed.replicas);
  for (const auto& request : run.observed.operations)
    for (const auto& sent : request.attempts)
      requests[sent.request.to.value].insert(sent.request.arrival);
  std::vector<instant> latest(run.observed.replicas);
  for (const auto& item : run.messages) {
    if ((!item.is_campaign() && item.part != role::append) ||
        item.sent - std::exchange(latest[item.from.value], item.sent) < prompt_reply)
      continue;
    const auto& own = requests[item.from.value];
    (item.is_campaign() ? campaigns : heartbeats)
        .add(own.lower_bound(item.sent - wake_up_time) != own.upper_bound(item.sent) ||
             !run.arrived_between(item.from, item.sent - wake_up_time, item.sent).empty());
  }
}

} // namespace

timers measure_timers(const std::vector<const transcript*>& runs, const protocol& known) {
  std::vector<duration> silences;
  std::vector<duration> first_silences; // of each leader's followers
  share woken_campaigns;
  share woken_heartbeats;
  for (const auto* source : runs) {
    const raft_run run(*source, known);
    count_wake_ups(run, woken_campaigns, woken_heartbeats);
    std::set<const raft_message*> seen;
    std::set<const candidacy*> leaders;
    for (const auto& item : run.messages) {
      const auto* heard = item.is_campaign() ? run.last_heard(item) : nullptr;
      if (!heard || run.is_stale(*heard) || !seen.insert(heard).second)
        continue;
      silences.push_back(source->time_awake(item.from, heard->arrival, item.sent));
      if (leaders.insert(run.leadership_of(heard->from, heard->sent)).second)
        first_silences.push_back(silences.back());
    }
  }
  auto result = known.timers;
  result.need_messages =
      result.need_messages || woken_campaigns.value() >= min_woken || woken_heartbeats.value() >= min_woken;
  if (!silences.empty()) {
    result.election_timeout = std::max(percentile(first_silences, 50), min_election_timeout);
    result.longest_timeout = std::max(percentile(silences, 90), 2 * result.election_timeout);
  }
  return result;
}

} // namespace troupe::diagnosis
