// Followers time out although their leader is there.
//
// Evidence: several leaders are challenged while they run, and while no partition is in the way.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Whether the leader was running, and no partition kept its messages from the candidate.
bool was_reachable(const raft_run& run, const candidacy& leader, const raft_message& request, instant since) {
  const auto is_cut = [&](const raft_message& item) {
    return item.outcome == "partitioned" && (item.from == leader.replica || item.from == request.from);
  };
  return run.observed.is_running(leader.replica, request.sent) &&
         run.observed.time_awake(request.from, since, request.sent) == request.sent - since &&
         run.leadership_of(leader.replica, request.sent) == &leader &&
         std::ranges::none_of(run.sent_between(since, request.sent), is_cut);
}

double loss_rate(const raft_run& run) {
  share lost;
  for (const auto& item : run.messages)
    if (item.is_delivered() || item.outcome == "lost")
      lost.add(!item.is_delivered());
  return lost.value();
}

check_result check_election_churn(const checked_run& run) {
  constexpr std::size_t min_elections = 5;
  finding found{rule::election_churn, no_replica, "", {}};
  std::vector<duration> silences;
  std::set<const candidacy*> challenged;
  for (const auto& [key, campaign] : run.candidacies) {
    const auto* heard = campaign.request ? run.last_heard(*campaign.request) : nullptr;
    const auto* leader = heard ? run.leadership_of(heard->from, heard->sent) : nullptr;
    if (!leader || !was_reachable(run, *leader, *campaign.request, heard->sent) ||
        !challenged.insert(leader).second)
      continue;
    silences.push_back(campaign.request->sent - heard->arrival);
    if (found.evidence.empty())
      found.evidence = {
          arrival(*heard, "hears from its leader " + to_string(heard->from)),
          decision(*campaign.request, fmt::format("campaigns {} later", format_span(silences.back())))};
  }
  if (silences.size() < min_elections)
    return {};
  found.count = silences.size();
  found.summary = fmt::format(
      "{} elections began although the leader was alive and not cut off. Appends were mostly at most {} "
      "apart, followers campaigned after {} to {} without one, and {:.0f} % of the messages were lost.",
      silences.size(), format_span(heartbeat_interval(run)), format_span(percentile(silences, 0)),
      format_span(percentile(silences, 100)), 100 * loss_rate(run));
  return {{{std::move(found)}}};
}

} // namespace

definition election_churn() {
  return {{.id = rule::election_churn,
           .name = "election-churn",
           .kind = rule_kind::grade,
           .section = "5.6",
           .remedy = "Let the shortest election timeout span more heartbeats, and restart it at each append.",
           .demand = "The shortest election timeout should span so many heartbeats that they are rarely all "
                     "lost. Each append from the leader restarts the timer, and a new leader sends one at "
                     "once.",
           .may_follow_from = {rule::leader_ignored},
           .code_words = "timeout random elect"},
          {input::vote_requests, input::votes, input::appends},
          check_election_churn};
}

} // namespace troupe::diagnosis::rules
