// A replica campaigns against the leader of its own term, whose appends keep arriving.
//
// Evidence: it has had time to read the last append, the next was not yet due, and nothing has told it of a
// higher term or asked it to take over. It has to happen twice, or to a candidate that has had several such
// appends.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

constexpr duration shortest_usual_timeout = std::chrono::milliseconds(150);

/// The appends of a leader that had reached a candidate in its previous term, if the last was recent.
raft_messages ignored_appends(const checked_run& run, const raft_message& request, duration recently) {
  const auto inputs = run.arrived_between(request.from, request.sent - run.known.timers.longest_timeout,
                                          request.sent - run.reply_window());
  raft_messages found;
  std::ranges::copy_if(inputs, std::back_inserter(found), [&](const auto* item) {
    return item->part == role::append && item->term == *request.term - 1;
  });
  // An invitation, a granted pre-vote or a rival's request would be another reason to campaign.
  const auto may_invite = [](const auto* item) {
    return item->part == role::other || item->part == role::vote || item->is_campaign();
  };
  if (found.empty() || request.sent - found.back()->arrival >= recently ||
      !run.observed.is_running(request.from, found.back()->arrival) ||
      has_received_term(run, request.from, *request.term, request.sent) ||
      std::ranges::any_of(run.arrived_between(request.from, found.back()->arrival, request.sent), may_invite))
    return {};
  return found;
}

instance word_leader_ignored(const raft_message& append, const raft_message& request, bool was_candidate) {
  return {{rule::leader_ignored,
           request.from,
           fmt::format("{} campaigned{} only {} after an append of {}, the leader of its term {}.",
                       to_string(request.from), was_candidate ? " again" : "",
                       format_span(request.sent - append.arrival), to_string(append.from), *append.term),
           {handling(append, "hears from the leader"), sending(request, "campaigns")}}};
}

check_result check_leader_ignored(const checked_run& run) {
  auto recently = std::min(heartbeat_interval(run) + std::min(run.reply_window(), prompt_reply),
                           run.known.timers.election_timeout / 2);
  if (run.known.timers.need_messages) // both measures then include the wait for a message
    recently = std::min(recently, shortest_usual_timeout);
  check_result result;
  bool is_repeated = false;
  for (const auto& [key, campaign] : run.candidacies) {
    if (!campaign.request)
      continue;
    const auto& request = *campaign.request;
    result.is_exercised |= std::ranges::any_of(
        run.arrived_between(request.from, request.sent, request.sent + run.known.timers.election_timeout),
        [&](const auto* item) { return item->part == role::append && item->term == request.term; });
    const auto appends = ignored_appends(run, request, recently);
    if (appends.empty())
      continue;
    const bool was_candidate = run.candidacies.contains({campaign.term - 1, campaign.replica});
    is_repeated |= !result.instances.empty() || (was_candidate && appends.size() > 1);
    result.instances.push_back(word_leader_ignored(*appends.back(), request, was_candidate));
  }
  if (!is_repeated)
    result.instances.clear();
  return result;
}

} // namespace

definition leader_ignored() {
  return {{.id = rule::leader_ignored,
           .name = "leader-ignored",
           .kind = rule_kind::progress,
           .section = "5.2",
           .remedy =
               "At every append of your term, even one that you refuse, follow and restart the election "
               "timer.",
           .demand = "An append of the replica's own term comes from that term's leader. A candidate then "
                     "becomes a follower, and each such append restarts the election timer, whether its "
                     "entries fit or not.",
           .situation = "a candidate gets an append of its own term",
           .code_words = "if term candidate state"},
          {input::vote_requests, input::appends},
          check_leader_ignored};
}

} // namespace troupe::diagnosis::rules
