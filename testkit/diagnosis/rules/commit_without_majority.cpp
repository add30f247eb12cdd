// A leader commits an entry that no majority has.
//
// Proof: it is the first to send that commit index, or to answer the entry's put, and the replicas that may
// have the entry are no majority. If followers have misled it, that is ack-beyond-append.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

instance word_commit_without_majority(const checked_run& run, const commit& claim,
                                      const std::vector<replica_id>& holders) {
  const auto& proof = *claim.proof;
  finding found{rule::commit_without_majority, proof.from,
                fmt::format("{}, as the leader of term {}, committed {} when only {} can have had it.",
                            to_string(proof.from), claim.term, run.tree.name_of(claim.entry),
                            list_of(holders)),
                quote_commit(run, claim)};
  if (found.evidence.size() == 1 && claim.entry.term < claim.term)
    found.remedy = "Commit nothing on winning, and as a follower nothing beyond the leader's commit index.";
  return {std::move(found), is_between(run.tree, claim.entry.index - 1, claim.entry)};
}

check_result check_commit_without_majority(const checked_run& run) {
  check_result result;
  for (const auto& reply : run.logs.acks)
    if (const auto span = run.tree.span_of(*reply.appends.front());
        span && reply.ack->arrival < run.logs.valid_until && !run.logs.commits.empty())
      result.is_exercised |= run.logs
                                 .who_may_have(run.tree.entry_at(span->term, span->end),
                                               reply.ack->arrival + run.wide_reply_window())
                                 .size() < run.observed.majority();
  for (const auto& claim : run.logs.commits)
    if (const auto holders = run.logs.who_may_have(claim.entry, claim.proof->sent);
        holders.size() < run.observed.majority() && excessive_acks(run, claim).empty())
      result.instances.push_back(word_commit_without_majority(run, claim, holders));
  return result;
}

} // namespace

definition commit_without_majority() {
  return {
      {.id = rule::commit_without_majority,
       .name = "commit-without-majority",
       .kind = rule_kind::safety,
       .section = "5.3",
       .remedy =
           "Commit only what a majority has confirmed in replies of this term. Forget older match indexes.",
       .demand = "A leader commits an index only when a majority's match indexes have reached it. They "
                 "begin at 0 in each term. A reply counts only in the term of its append, only if it is a "
                 "success, and only for the entries of that append: the leader's log may have grown since.",
       .situation = "only a minority acknowledges an entry",
       .may_follow_from = {rule::misplaced_entry, rule::accepted_mismatch, rule::ack_before_majority},
       .code_words = "match ]= src majority"},
      {input::appends, input::acks, input::values, input::positions},
      check_commit_without_majority};
}

} // namespace troupe::diagnosis::rules
