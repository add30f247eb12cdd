// A leader's state lacks an entry that it has committed.
//
// Proof: it misses a put that it has acknowledged itself in this term. Or it has inherited the put at an
// index at which it never had another entry, and has since acknowledged a later put.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Whether enough peers have been heard between the put's first append and its answer.
bool may_have_been_confirmed(const raft_run& run, put_index put) {
  const auto& ok = run.origin_of(*run.observed.puts[put]->ok());
  const auto* append = run.first_appends[put];
  std::set<replica_id> heard{ok.from};
  for (const auto* item : run.arrived_between(
           ok.from, std::min(append ? append->sent : run.observed.puts[put]->first_sent(), ok.sent), ok.sent))
    heard.insert(item->from);
  return heard.size() >= run.observed.majority();
}

/// The answer with which the leader has shown, before that time, that it has applied the put. Null otherwise.
const message* proof_of_applying(const checked_run& run, const candidacy& reader, put_index put,
                                 instant time) {
  if (deciding_leader(run, *run.observed.puts[put]) == &reader) // an answer before the commit is another bug
    return run.who_may_have(put, run.observed.puts[put]->ok()->sent).size() >= run.observed.majority() &&
                   may_have_been_confirmed(run, put)
               ? run.observed.puts[put]->ok()
               : nullptr;
  if (time >= run.logs.valid_until || run.tree.term_led_by(reader.replica, time) != reader.term ||
      !inherited(run, reader, put))
    return nullptr;
  const auto indexes = run.tree.indexes_of(put, reader.term);
  if (indexes.empty() ||
      run.logs.may_have_rival(reader.replica, run.tree.entry_at(reader.term, indexes.front()), time))
    return nullptr;
  for (const auto* later : std::span(run.observed.puts).subspan(put))
    if (later->first_sent() > reader.leads_from() && deciding_leader(run, *later) == &reader &&
        later->ok()->sent < time)
      return &run.origin_of(*later->ok());
  return nullptr;
}

/// Whether another leader has reached the reader since the put, and so can have changed its state.
bool has_heard_rival(const checked_run& run, const stale_answer& stale) {
  return std::ranges::any_of(
      run.arrived_between(stale.reader.replica, stale.reader.leads_from(), stale.get.ok()->sent),
      [&](const auto* item) {
        return item->part == role::append && run.term_of(*item) >= stale.reader.term;
      });
}

/// Whether a leader has logged the returned put a second time.
bool is_logged_twice(const checked_run& run, const stale_answer& stale) {
  const auto older = run.observed.put_of(stale.get.value);
  return older && run.tree.branches.contains(stale.reader.term) &&
         run.tree.indexes_of(*older, stale.reader.term).size() > 1;
}

instance word_skipped_entry(const checked_run& run, const stale_answer& stale, const message& applied) {
  const bool is_own = &stale.writer == &stale.reader;
  auto found = word_stale(run, rule::skipped_entry, stale,
                          is_own ? "which it had acknowledged itself"
                                 : "although it had stored that put, and acknowledged a later one");
  for (auto& item : found.evidence)
    item.shows_code = false;
  if (is_own) {
    found.evidence.front().shows_code = true;
  } else {
    found.evidence.push_back(
        decision(*inherited(run, stale.reader, stale.missed)->proof, "has stored the put"));
    found.evidence.push_back(decision(applied, "acknowledges a later put"));
  }
  return {std::move(found)};
}

check_result check_skipped_entry(const checked_run& run) {
  check_result result;
  result.is_exercised = any_get(run, [&](const message& get, put_index put) {
    const auto* leader = run.leadership_of(get.to, get.arrival);
    return leader && term_of_ok(run, put) < leader->term && proof_of_applying(run, *leader, put, get.sent);
  });
  for (const auto& stale : stale_answers(run))
    if (const auto* applied = proof_of_applying(run, stale.reader, stale.missed, stale.get.first_sent());
        applied && !has_heard_rival(run, stale) && !is_logged_twice(run, stale))
      result.instances.push_back(word_skipped_entry(run, stale, *applied));
  return result;
}

} // namespace

definition skipped_entry() {
  return {
      {.id = rule::skipped_entry,
       .name = "skipped-entry",
       .kind = rule_kind::safety,
       .section = "5.3",
       .remedy = "Apply every entry up to the commit index, in order and in every role, before you answer.",
       .demand = "Whenever its commit index is above the last applied entry, a replica applies the next "
                 "one, as a follower too. The commit index can rise by many entries at once. A leader "
                 "answers a put only after it has applied it.",
       .situation = "a leader is asked for a put that it has inherited and committed, and the positions show "
                    "that",
       .may_follow_from = {rule::misplaced_entry, rule::accepted_mismatch, rule::kept_conflict,
                           rule::dropped_entry, rule::phantom_entry, rule::ack_before_majority,
                           rule::unchecked_commit},
       .code_words = "appl commit while range("},
      {input::appends},
      check_skipped_entry};
}

} // namespace troupe::diagnosis::rules
