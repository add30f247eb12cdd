// A replica votes for two candidates in one term.
//
// Proof: two of its votes answer real requests of that term from different candidates. Its own request
// counts as a vote for itself. raft_run has left out each vote that may be a pre-vote, or whose term is in
// doubt.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// A vote, or a request for votes, which implies a vote for its sender.
struct ballot {
  replica_id choice() const { return request->from; }

  const raft_message* proof;
  const raft_message* request;
};

instance word_double_vote(const raft_run& run, const ballot& first, const ballot& second) {
  const auto voter = first.proof->from;
  const auto term = *first.request->term;
  const auto name_of = [&](const ballot& item) {
    return item.choice() == voter ? "itself" : to_string(item.choice());
  };
  const bool both_lead = has_won(run, first.choice(), term) && has_won(run, second.choice(), term);
  finding found{rule::double_vote,
                voter,
                fmt::format("{} voted for {} and for {} in term {}.", to_string(voter), name_of(first),
                            name_of(second), term),
                {}};
  for (const auto& item : {first, second}) {
    if (item.choice() != voter)
      found.evidence.push_back(arrival(*item.request, "is asked by " + name_of(item)));
    found.evidence.push_back(decision(*item.proof, item.choice() == voter
                                                       ? "campaigns, and so votes for itself"
                                                       : "votes for " + name_of(item)));
  }
  // Many replicas forget their vote when they win, or when they hear from the winner.
  if (const auto own = run.candidacies.find({term, voter}); own != run.candidacies.end())
    for (const auto* grant : own->second.votes)
      if (grant->arrival == own->second.majority_at && grant->arrival < second.proof->sent)
        found.evidence.push_back(handling(*grant, "wins with the vote of " + to_string(grant->from)));
  for (const auto* item : run.arrived_between(voter, first.proof->sent, second.proof->sent))
    if (item->part == role::append) {
      found.evidence.push_back(handling(*item, "hears from " + to_string(item->from)));
      break;
    }
  return {std::move(found), [=, &run](put_index put) { return both_lead && term_of_ok(run, put) == term; }};
}

check_result check_double_vote(const checked_run& run) {
  std::vector<ballot> ballots;
  for (const auto& [key, campaign] : run.candidacies)
    if (campaign.request)
      ballots.push_back({campaign.request, campaign.request});
  for (const auto& [grant, request] : run.votes)
    ballots.push_back({grant, request});
  std::ranges::sort(ballots, {}, [](const ballot& item) { return item.proof->serial; });
  check_result result;
  std::map<std::pair<replica_id, std::optional<std::int64_t>>, ballot> first_ballots;
  for (const auto& item : ballots)
    if (const auto& first =
            first_ballots.try_emplace({item.proof->from, item.request->term}, item).first->second;
        first.choice() != item.choice())
      result.instances.push_back(word_double_vote(run, first, item));
  for (const auto& item : run.messages)
    if (item.part == role::vote_request && item.is_delivered() && !run.votes.empty())
      if (const auto first = first_ballots.find({item.to, item.term}); first != first_ballots.end())
        result.is_exercised |= first->second.choice() != item.from;
  return result;
}

} // namespace

definition double_vote() {
  return {{.id = rule::double_vote,
           .name = "double-vote",
           .kind = rule_kind::safety,
           .section = "5.2",
           .remedy = "Record every vote, also that for yourself, and forget it only when the term rises.",
           .demand =
               "A replica has one vote in each term, and a candidate uses it for itself. It forgets its "
               "vote only when its term rises.",
           .situation = "a replica that has voted is asked by another candidate of that term",
           .code_words = "voted vote_for =none"},
          {input::vote_requests, input::votes},
          check_double_vote};
}

} // namespace troupe::diagnosis::rules
