// A replica that has no leader does not campaign.
//
// Evidence: for several of the longest timeouts it gets no valid append, grants no vote and sends no
// request. Raft allows that, so either messages that must not restart the timer kept arriving, or the
// cluster served nothing.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// How many of the longest timeouts a replica may wait. The same factor allows for a back-off.
constexpr int max_timeouts = 3;
constexpr std::size_t min_distractions = 5;

/// A period in which a replica's election timer should have been running.
struct silence {
  duration length() const { return until - from; }

  replica_id replica;
  instant from;
  instant until;
  const raft_message* before = nullptr; ///< what has restarted the timer at `from`
  bool ends_in_campaign = false;
};

/// Any message of a current leader may serve as its heartbeat.
bool is_from_leader(const raft_run& run, const raft_message& item) {
  const auto* leader = item.part == role::other ? run.leadership_of(item.from, item.sent) : nullptr;
  const auto* own = run.term_of(item.to, item.arrival);
  return item.part == role::append ? !run.is_stale(item) : leader && (!own || own->term <= leader->term);
}

std::vector<silence> silences_of(const checked_run& run, replica_id replica) {
  std::map<instant, const raft_message*> restarts{{run.end(), nullptr}};
  for (const auto& item : run.messages)
    if (item.from == replica && (item.is_campaign() || item.part == role::vote || item.part == role::append))
      restarts.emplace(item.sent, &item);
    else if (item.to == replica && item.is_delivered() && is_from_leader(run, item))
      restarts.emplace(item.arrival, &item);
  std::vector<silence> found;
  for (auto first = restarts.begin(), next = std::next(first); next != restarts.end(); first = next++)
    if (first->second)
      found.push_back(
          {replica, first->first, next->first, first->second, next->second && next->second->is_campaign()});
  return found;
}

/// The old leaders' appends and the refused requests that have arrived.
raft_messages distractions_in(const raft_run& run, const silence& period) {
  raft_messages found;
  std::ranges::copy_if(run.arrived_between(period.replica, period.from + 1ns, period.until - 1ns),
                       std::back_inserter(found),
                       [](const auto* item) { return item->part == role::append || item->is_campaign(); });
  return found;
}

/// Whether a timer that each of them restarts would never have expired.
bool is_always_distracted(const raft_run& run, const silence& period) {
  const auto max_gap = 2 * run.known.timers.longest_timeout;
  auto last = period.from;
  for (const auto* item : distractions_in(run, period))
    if (item->arrival - std::exchange(last, item->arrival) > max_gap)
      return false;
  return period.until - last <= max_gap;
}

/// Whether clients sent requests, and no put succeeded. A replica that blocks needs a message to wake up, so
/// one that got none is not to blame while others campaign.
bool is_stall(const raft_run& run, const silence& period) {
  bool has_requests = false;
  std::size_t inputs = 0;
  for (const auto& request : run.observed.operations) {
    if (request.is_put && request.ok() && request.ok()->sent > period.from + run.wide_reply_window() &&
        request.ok()->sent < period.until)
      return false;
    for (const auto& item : request.attempts)
      if (item.request.sent > period.from + period.length() / 2 && item.request.sent < period.until) {
        has_requests = true;
        inputs += item.request.to == period.replica ? 1 : 0;
      }
  }
  return has_requests &&
         (!run.known.timers.need_messages || inputs >= min_distractions ||
          std::ranges::none_of(run.sent_between(period.from + period.length() / 2, period.until - 1ns),
                               &raft_message::is_campaign));
}

/// What has reached the replica, by kind, and the last message of the most frequent kind.
std::pair<std::map<std::string, std::size_t>, const message*> inputs_in(const raft_run& run,
                                                                        const silence& period) {
  std::map<std::string, std::size_t> counts;
  std::map<std::string, const message*> last;
  const auto add = [&](const std::string& kind, const message& item) {
    ++counts[kind];
    last[kind] = &item;
  };
  for (const auto& request : run.observed.operations)
    for (const auto& item : request.attempts)
      if (item.request.to == period.replica && item.request.arrival > period.from &&
          item.request.arrival < period.until - 1ms)
        add("from clients", item.request);
  for (const auto* item : distractions_in(run, period))
    add(item->is_campaign() ? "from candidates that it refused" : "from an old leader", *item);
  return {counts, counts.empty() ? nullptr : last[*most_frequent(counts)]};
}

instance word_no_campaign(const checked_run& run, const silence& period) {
  const auto [counts, last] = inputs_in(run, period);
  const auto& before = *period.before;
  finding found{
      rule::no_campaign,
      period.replica,
      fmt::format("{} had no leader and did not campaign{} for {}, in which it got {}. Followers usually "
                  "campaign after {}.",
                  to_string(period.replica), before.is_campaign() ? " again" : "",
                  format_span(period.length()), last ? "these messages: " + largest_of(counts) : "no message",
                  format_span(run.known.timers.election_timeout)),
      {before.from != period.replica ? arrival(before, "last hears from a leader")
                                     : sending(before, before.is_campaign() ? "campaigns" : "votes")}};
  if (last)
    found.evidence.push_back(arrival(*last, "gets this, and has still not campaigned"));
  found.evidence.back().shows_code = true;
  if (run.known.timers.need_messages && (!last || period.until - last->arrival > period.length() / 2))
    found.remedy = "Wait with `select` and a timeout: while `recvfrom` blocks, no timer can expire.";
  else if (!is_always_distracted(run, period))
    found.remedy =
        "Campaign at every timeout, also as a candidate or after a vote. No client restarts the timer.";
  return {.found = std::move(found),
          .has_stalled = is_stall(run, period) ? sent_during(period.from, period.until) : nullptr};
}

check_result check_no_campaign(const checked_run& run) {
  check_result result;
  for (const auto replica : run.observed.replica_ids()) {
    auto timeout = run.known.timers.longest_timeout;
    duration distracted{0}; // the time for which it has kept campaigning in spite of them
    for (const auto& period : silences_of(run, replica)) {
      const auto distractions = distractions_in(run, period).size();
      distracted = period.ends_in_campaign && distractions > 0 ? distracted + period.length() : 0s;
      result.is_exercised |= distracted > max_timeouts * run.known.timers.longest_timeout;
      const bool is_long =
          run.observed.time_awake(replica, period.from, period.until) > max_timeouts * timeout;
      if (is_long && run.observed.is_running(replica, period.until) &&
          !run.observed.has_restarted(replica, period.from, period.until) &&
          !run.leadership_of(replica, period.until - 1ns) &&
          (distractions >= min_distractions || is_stall(run, period)))
        result.instances.push_back(word_no_campaign(run, period));
      else if (period.ends_in_campaign && !is_long)
        timeout = std::max(timeout, period.length());
    }
  }
  return result;
}

} // namespace

definition no_campaign() {
  return {
      {.id = rule::no_campaign,
       .name = "no-campaign",
       .kind = rule_kind::progress,
       .section = "5.2",
       .remedy =
           "Campaign at every timeout. Only a valid append, a granted vote or a campaign restarts the timer.",
       .demand = "A follower or candidate campaigns when its election timer expires. Only an append of the"
                 " current leader, a granted vote and its own campaign restart that timer: not an old "
                 "leader's heartbeat, a refused request or a client. The timer must also expire while no "
                 "message arrives, so wait with a timeout.",
       .situation = "a replica without a leader keeps getting old heartbeats, or requests that it refuses",
       .code_words = "time( reset last_ timer"},
      {input::vote_requests, input::votes, input::appends},
      check_no_campaign};
}

} // namespace troupe::diagnosis::rules
