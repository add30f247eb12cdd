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

/// The appends that have arrived, by receiver and term. A replica that campaigns at every message has too
/// many other inputs to search them for each campaign.
class append_index {
 public:
  explicit append_index(const raft_run& run) {
    for (const auto replica : run.observed.replica_ids())
      for (const auto* item : run.arrived_between(replica, {}, never))
        if (item->part == role::append && item->term)
          appends_[{replica, *item->term}].push_back(item);
  }

  raft_messages arrived_between(replica_id replica, std::int64_t term, instant from, instant until) const {
    raft_messages found;
    if (const auto all = appends_.find({replica, term}); all != appends_.end())
      std::ranges::copy_if(all->second, std::back_inserter(found),
                           [&](const auto* item) { return item->arrival >= from && item->arrival <= until; });
    return found;
  }

 private:
  std::map<std::pair<replica_id, std::int64_t>, raft_messages> appends_;
};

/// The appends of a leader that had reached a candidate in its previous term, if the last was recent.
raft_messages ignored_appends(const checked_run& run, const append_index& index, const raft_message& request,
                              duration recently) {
  auto found =
      index.arrived_between(request.from, *request.term - 1, request.sent - run.known.timers.longest_timeout,
                            request.sent - run.reply_window());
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
  const append_index index(run);
  check_result result;
  bool is_repeated = false;
  for (const auto& [key, campaign] : run.candidacies) {
    if (!campaign.request)
      continue;
    const auto& request = *campaign.request;
    const auto timeout = request.sent + run.known.timers.election_timeout;
    result.is_exercised |= !index.arrived_between(request.from, campaign.term, request.sent, timeout).empty();
    const auto appends = ignored_appends(run, index, request, recently);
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
