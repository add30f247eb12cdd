// A leader commits an earlier term's entry by counting its copies (Figure 8).
//
// Proof: it is the first to commit the entry, and no leader can have brought an entry of its own term, at or
// behind that one, to a majority. An entry that all replicas may have is safe, and so is an inherited commit
// index.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Whether a leader can have committed the entry, through one of its own term.
bool may_be_committed(const checked_run& run, const log_entry& entry, instant time) {
  return std::ranges::any_of(run.tree.branches, [&](const auto& item) {
    const log_entry own{item.first, std::max(entry.index, item.second.base.index + 1)};
    const auto copies = std::ranges::count_if(run.observed.replica_ids(), [&](replica_id replica) {
      return run.logs.last_replicated(replica, own.term, time) >= own.index;
    });
    return run.tree.contains(own, entry) && std::cmp_greater_equal(copies, run.observed.majority());
  });
}

/// Whether the leader has made the entry one of its own term, as in Paxos.
bool was_adopted(const checked_run& run, const commit& claim) {
  return std::ranges::any_of(run.messages, [&](const raft_message& item) {
    return (item.read(position::prev_index) == claim.entry.index &&
            item.read(position::prev_term) == claim.term) ||
           run.tree.last_entry_of(item) == log_entry{claim.term, claim.entry.index};
  });
}

/// Whether the leader of this term finds the entry on a majority, although it can still be replaced.
bool is_unsafe(const checked_run& run, const log_entry& entry, std::int64_t term, instant time) {
  const auto copies = entry.term < term ? run.logs.who_may_have(entry, time).size() : 0;
  return copies >= run.observed.majority() && copies < run.observed.replicas &&
         !may_be_committed(run, entry, time);
}

instance word_old_term_commit(const checked_run& run, const commit& claim) {
  return {{rule::old_term_commit, claim.proof->from,
           fmt::format("{} committed {} in term {}, before any entry of its own term was on a majority. Only "
                       "{} can have had it.",
                       to_string(claim.proof->from), run.tree.name_of(claim.entry), claim.term,
                       list_of(run.logs.who_may_have(claim.entry, claim.proof->sent))),
           quote_commit(run, claim)}};
}

check_result check_old_term_commit(const checked_run& run) {
  check_result result;
  for (const auto& reply : run.logs.acks)
    if (const auto span = run.tree.span_of(*reply.appends.front());
        span && reply.ack->arrival < run.logs.valid_until)
      result.is_exercised |= run.known.has(position::commit_index) &&
                             is_unsafe(run, run.tree.entry_at(span->term, span->end), span->term,
                                       reply.ack->arrival + run.wide_reply_window());
  for (const auto& claim : run.logs.commits)
    if (is_unsafe(run, claim.entry, claim.term, claim.proof->sent) && !was_adopted(run, claim))
      result.instances.push_back(word_old_term_commit(run, claim));
  return result;
}

} // namespace

definition old_term_commit() {
  return {
      {.id = rule::old_term_commit,
       .name = "old-term-commit",
       .kind = rule_kind::safety,
       .section = "5.4.2",
       .remedy = "Count copies only for an entry of your own term. Earlier entries commit together with "
                 "it.",
       .demand = "A leader commits by counting copies only if the entry is of its own term. An older entry"
                 " on a majority can still be replaced by a leader whose last entry is newer (Figure 8). A"
                 " no-op on winning commits the older entries without delay.",
       .situation = "a leader brings an earlier term's entry, and none of its own, to a bare majority",
       .may_follow_from = {rule::ack_beyond_append, rule::ack_before_majority, rule::commit_without_majority},
       .code_words = "majority quorum commit /2 count>"},
      {input::appends, input::acks, input::values, input::positions, input::last_entries},
      check_old_term_commit};
}

} // namespace troupe::diagnosis::rules
