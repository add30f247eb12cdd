// A replica answers a put that no majority has.
//
// Proof: follow the put's value through all messages, and let each message that cannot be decoded carry it.
// The replicas that it can have reached by the time of the answer are no majority.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

instance word_ack_before_majority(const raft_run& run, put_index put,
                                  const std::vector<replica_id>& holders) {
  const auto& request = *run.observed.puts[put];
  const auto& ok = run.origin_of(*request.ok());
  finding found{rule::ack_before_majority,
                ok.from,
                fmt::format("{} acknowledged the put of {} when only {} of {} replicas can have had it: {}.",
                            to_string(ok.from), quote_start(request.value), holders.size(),
                            run.observed.replicas, list_of(holders)),
                {arrival(request.attempts.back().request, "gets the put")},
                request.key};
  std::set<replica_id> quoted{ok.from};
  for (const auto& item : run.sent_between(request.first_sent(), ok.sent))
    if (item.arrival <= ok.sent && item.body->carries(put) && !run.was_refused(item) &&
        quoted.insert(item.to).second)
      found.evidence.push_back(arrival(item, "gets it from " + to_string(item.from)));
  if (const auto inputs = run.arrived_between(ok.from, request.attempts.back().request.sent, ok.sent);
      !inputs.empty())
    found.evidence.push_back(arrival(*inputs.back(), "hears from " + to_string(inputs.back()->from)));
  found.evidence.push_back(decision(ok, "acknowledges the put"));
  return {std::move(found), [put](put_index lost) { return lost == put; }};
}

/// Whether the put stayed one copy short of a majority, for long enough that its leader could answer.
bool was_one_short(const raft_run& run, put_index put) {
  const auto* first = run.first_appends[put];
  const auto time = (first ? first->sent : run.observed.puts[put]->first_sent()) + run.wide_reply_window();
  return (first || !run.shows_values) && run.who_may_have(put, time).size() + 1 == run.observed.majority();
}

check_result check_ack_before_majority(const checked_run& run) {
  const bool answers_puts = std::ranges::any_of(run.observed.puts, &operation::ok);
  check_result result;
  for (put_index put = 0; put < run.observed.puts.size(); ++put) {
    result.is_exercised = result.is_exercised || (answers_puts && was_one_short(run, put));
    const auto* ok = run.observed.puts[put]->ok();
    if (!ok)
      continue;
    if (const auto holders = run.who_may_have(put, ok->sent); holders.size() < run.observed.majority())
      result.instances.push_back(word_ack_before_majority(run, put, holders));
  }
  return result;
}

} // namespace

definition ack_before_majority() {
  return {{.id = rule::ack_before_majority,
           .name = "ack-before-majority",
           .kind = rule_kind::safety,
           .section = "5.3",
           .remedy = "Answer a put only when a majority has acknowledged that very entry, each replica once.",
           .demand =
               "A leader answers a put only when a majority of all replicas, itself included, has stored"
               " that entry. Each replica counts once.",
           .situation = "a put stays one copy short of a majority",
           .may_follow_from = {rule::misplaced_entry, rule::accepted_mismatch, rule::ack_beyond_append},
           .code_words = "majority quorum commit /2 count>"},
          {},
          check_ack_before_majority};
}

} // namespace troupe::diagnosis::rules
