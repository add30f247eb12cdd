// A replica sends appends in a term that it has not won.
//
// Proof: count every peer that a request of this term can have reached, and from which a vote, or a message
// of an unknown role, has come back before the first append. These and the replica are no majority. The
// run's first leader may be fixed.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

bool has_sent_appends(const raft_run& run, replica_id replica, std::int64_t term) {
  const auto found = run.candidacies.find({term, replica});
  return found != run.candidacies.end() && found->second.first_append;
}

/// One message from each peer whose vote the leader can have had at its first append. Any message counts
/// that is not known to be something else, if a request of this term can have reached its sender.
std::map<replica_id, const raft_message*> possible_votes(const raft_run& run, const candidacy& leader) {
  const auto until = leader.first_append->sent;
  std::map<replica_id, instant> asked;
  std::map<replica_id, const raft_message*> found;
  for (const auto& item : run.sent_between(leader.request ? leader.request->sent : until - 1s, until)) {
    if (item.from == leader.replica && (item.is_campaign() || item.part == role::other) &&
        (!item.term || item.term == leader.term)) {
      auto& earliest = asked.try_emplace(item.to, never).first->second;
      earliest = std::min(earliest, item.arrival);
    }
    if (item.to == leader.replica && item.arrival <= until && asked.contains(item.from) &&
        asked[item.from] <= item.sent && (item.part == role::vote || item.part == role::other))
      found.emplace(item.from, &item);
  }
  return found;
}

/// Points to the handler of refusals if the append looks like a retry: its receiver has just refused one, and
/// no vote has come since.
void explain_retry(const raft_run& run, const raft_message& append, finding& found) {
  const raft_message* refusal = nullptr;
  for (const auto* item : run.arrived_between(append.from, append.sent - 1ms, append.sent))
    if (item->part == role::append_refusal && item->from == append.to)
      refusal = item;
    else if (item->part == role::vote)
      refusal = nullptr;
  if (!refusal)
    return;
  if (std::ranges::count(found.evidence, refusal->serial, &evidence_item::serial) == 0)
    found.evidence.insert(found.evidence.end() - 1, arrival(*refusal, "gets a refusal"));
  found.evidence.back().shows_code = true;
  found.remedy = "Step down at any higher term. Unless you are the leader, ignore all replies to appends: "
                 "neither retry nor commit.";
  found.code_words = "next - reject refus";
}

instance word_leader_without_majority(const raft_run& run, const candidacy& leader) {
  constexpr std::size_t max_quoted = 4;
  const auto votes = possible_votes(run, leader);
  const auto& append = *leader.first_append;
  const bool has_asked = leader.request && leader.request->serial < append.serial;
  finding found{rule::leader_without_majority,
                leader.replica,
                fmt::format("{} acted as the leader of term {} {}.", to_string(leader.replica), leader.term,
                            has_asked ? fmt::format("with at most {} of {} votes, its own included",
                                                    votes.size() + 1, run.observed.replicas)
                                      : "without having asked for votes in that term"),
                {}};
  const auto inputs =
      run.arrived_between(leader.replica, has_asked ? leader.request->sent : instant{}, append.sent);
  for (const auto* item : inputs) {
    const auto sender = to_string(item->from);
    if (!has_asked && item->term == leader.term && found.evidence.empty())
      found.evidence.push_back(arrival(*item, "learns of that term from " + sender));
    else if (has_asked && item->part == role::vote && found.evidence.size() < max_quoted)
      found.evidence.push_back(arrival(*item, votes.contains(item->from)
                                                  ? "gets a vote from " + sender
                                                  : "gets " + sender + "'s vote for an earlier request"));
  }
  auto acting = sending(append, "acts as the leader");
  (found.evidence.empty() ? acting : found.evidence.back()).shows_code = true;
  if (leader.term > 0 && has_sent_appends(run, leader.replica, leader.term - 1)) {
    found.summary += " It had led the term before.";
    acting.shows_code = found.evidence.empty() || append.sent - found.evidence.back().at > 1ms;
  }
  if (has_asked)
    found.evidence.push_back(sending(*leader.request, "campaigns"));
  found.evidence.push_back(std::move(acting));
  explain_retry(run, append, found);
  return {std::move(found), [&run, &leader](put_index put) {
            const auto term = term_of_ok(run, put);
            return term && *term <= leader.term &&
                   !run.may_have(leader.replica, put, leader.first_append->sent) &&
                   run.observed.puts[put]->ok()->from != leader.replica;
          }};
}

check_result check_leader_without_majority(const checked_run& run) {
  check_result result;
  for (const auto& [key, leader] : run.candidacies) {
    result.is_exercised |= !leader.votes.empty() && leader.votes.size() + 2 == run.observed.majority();
    if (leads_unelected(run, leader))
      result.instances.push_back(word_leader_without_majority(run, leader));
  }
  return result;
}

} // namespace

bool leads_unelected(const raft_run& run, const candidacy& leader) {
  if (!leader.first_append)
    return false;
  const auto first = std::ranges::find_if(
      run.candidacies, [](const auto& item) { return item.second.first_append != nullptr; });
  const bool is_fixed_first_leader = &first->second == &leader && !leader.request;
  const auto* own = run.term_of(leader.replica, leader.first_append->sent);
  return !is_fixed_first_leader && own && own->term == leader.term &&
         possible_votes(run, leader).size() + 1 < run.observed.majority();
}

definition leader_without_majority() {
  return {{.id = rule::leader_without_majority,
           .name = "leader-without-majority",
           .kind = rule_kind::safety,
           .section = "5.2",
           .remedy = "Lead only with a majority's votes of this term. After any higher term, send no more "
                     "appends, not even in reply to a refusal.",
           .demand =
               "A replica leads a term only with the votes of a majority in that same term. A vote from "
               "an earlier term does not count, and a leader that adopts a higher term becomes a "
               "follower, and sends no more appends, not even retries or heartbeats from a timer.",
           .situation = "a candidate is one vote short",
           .code_words = "vote > len( majority quorum"},
          {input::vote_requests, input::votes, input::appends},
          check_leader_without_majority};
}

} // namespace troupe::diagnosis::rules
