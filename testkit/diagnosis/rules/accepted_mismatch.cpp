// A follower accepts an append whose previous entry it lacks.
//
// Proof: each append that its acknowledgement may answer has entries, and follows an entry that it cannot
// have. A heartbeat need not be checked. If the leader has given a wrong term for that entry, the follower
// is not to blame.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

instance word_accepted_mismatch(const checked_run& run, const raft_message& append, const raft_message& ack,
                                const log_entry& previous) {
  const bool has_rival = run.logs.may_have_rival(ack.from, previous, ack.sent);
  finding found{rule::accepted_mismatch,
                ack.from,
                fmt::format("{} accepted entries that follow {}, although it {}.", to_string(ack.from),
                            run.tree.name_of(previous),
                            has_rival ? "had only been given another term's entry at that index"
                                      : "had not been given that entry"),
                {arrival(append, "gets entries that follow " + run.tree.name_of(previous)),
                 decision(ack, "accepts them")}};
  if (has_rival && !append.read(position::prev_term))
    found.remedy =
        "Send the term of the entry at the previous index, and refuse an append where yours differs.";
  return {.found = std::move(found), .has_omitted = [=, &run, &ack](put_index put) {
            return is_between(run.tree, 0, previous)(put) && !run.may_have(ack.from, put, ack.sent);
          }};
}

check_result check_accepted_mismatch(const checked_run& run) {
  const auto previous_of = [&](const raft_message* append) {
    const auto span = *run.tree.span_of(*append);
    return run.tree.entry_at(span.term, span.prev);
  };
  const auto is_truthful = [&](const raft_message* append) {
    const auto term = previous_of(append).term;
    return append->read(position::prev_term).value_or(term) == term;
  };
  check_result result;
  result.is_exercised = std::ranges::any_of(run.logs.misfits, [&](const auto* append) {
    return !run.is_stale(*append) &&
           run.logs.may_have_rival(append->to, previous_of(append), append->arrival);
  });
  if (const auto& reply = run.logs.impossible_ack; reply && std::ranges::all_of(reply->appends, is_truthful))
    result.instances.push_back(word_accepted_mismatch(run, *reply->appends.front(), *reply->ack,
                                                      previous_of(reply->appends.front())));
  return result;
}

} // namespace

definition accepted_mismatch() {
  return {{.id = rule::accepted_mismatch,
           .name = "accepted-mismatch",
           .kind = rule_kind::safety,
           .section = "5.3",
           .remedy = "Refuse an append unless your log has an entry at its previous index, with its previous "
                     "term.",
           .demand =
               "A follower accepts an append only if its own log has an entry at the previous index, and"
               " that entry has the previous term. Otherwise it changes nothing and refuses, so that the"
               " leader goes back.",
           .situation = "an append reaches a follower that has another term's entry at the previous index",
           .may_follow_from = {rule::misplaced_entry, rule::phantom_entry},
           .code_words = "if prev log term"},
          {input::appends, input::acks, input::values, input::positions},
          check_accepted_mismatch};
}

} // namespace troupe::diagnosis::rules
