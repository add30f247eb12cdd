// A candidate wins, and does not lead.
//
// Proof: a majority's votes reached it soon after its request and well before its next one, nothing arrived
// that could depose it, and it sent no append. It has to happen twice.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// The request with which a winner has begun its next campaign, if nothing can have deposed it before.
const raft_message* needless_campaign(const raft_run& run, const candidacy& winner) {
  // A replica may give up on late votes, and its timer may expire just as they arrive.
  const duration margin = 50ms + run.reply_window();
  const auto later = run.sent_between(winner.majority_at, never);
  const auto next = std::ranges::find_if(later, [&](const raft_message& item) {
    return item.from == winner.replica && (item.part != role::vote_request || item.term != winner.term);
  });
  if (next == later.end() || !next->is_campaign() || winner.majority_at - winner.request->sent > margin ||
      run.observed.time_awake(winner.replica, winner.majority_at, next->sent) < margin)
    return nullptr;
  const auto is_harmless = [&](const raft_message* item) {
    return item->part == role::vote ? !item->term || item->term == winner.term
                                    : item->part == role::other && item->sent <= winner.request->sent + 1ms;
  };
  return std::ranges::all_of(run.arrived_between(winner.replica, winner.request->sent, next->sent),
                             is_harmless)
             ? &*next
             : nullptr;
}

instance word_votes_ignored(const checked_run& run, const candidacy& winner, const raft_message& next) {
  finding found{rule::votes_ignored, winner.replica, "", {sending(*winner.request, "campaigns")}};
  for (const auto* grant : winner.votes)
    if (grant->arrival < next.sent)
      found.evidence.emplace_back(arrival(*grant, "gets a vote from " + to_string(grant->from))).shows_code =
          grant->arrival == winner.majority_at;
  found.summary = fmt::format("{} had {} of {} votes in term {}, its own included, but sent no append, and "
                              "campaigned again {} later.",
                              to_string(winner.replica), found.evidence.size(), run.observed.replicas,
                              winner.term, format_span(next.sent - winner.majority_at));
  found.evidence.push_back(sending(next, "campaigns again"));
  return {.found = std::move(found),
          .has_stalled = sent_during(winner.request->sent, next_append(run, next.sent))};
}

check_result check_votes_ignored(const checked_run& run) {
  check_result result;
  std::size_t bare_wins = 0;
  for (const auto& [key, winner] : run.candidacies) {
    if (winner.majority_at == never || !run.has_won(winner))
      continue;
    bare_wins += winner.votes.size() + 1 == run.observed.majority() ? 1 : 0;
    result.is_exercised = bare_wins > 1;
    if (const auto* next = winner.first_append ? nullptr : needless_campaign(run, winner))
      result.instances.push_back(word_votes_ignored(run, winner, *next));
  }
  if (!result.instances.empty()) // only a repetition counts
    result.instances.erase(result.instances.begin());
  return result;
}

} // namespace

definition votes_ignored() {
  return {
      {.id = rule::votes_ignored,
       .name = "votes-ignored",
       .kind = rule_kind::safety,
       .section = "5.2",
       .remedy = "Count your own vote, lead with more than half of all votes, and send heartbeats at once.",
       .demand = "A candidate that has the votes of a majority, its own included, becomes the leader, and "
                 "sends heartbeats at once.",
       .situation = "two candidates get just enough votes",
       .code_words = "vote > len( majority quorum"},
      {input::vote_requests, input::votes},
      check_votes_ignored};
}

} // namespace troupe::diagnosis::rules
