// A replica applies an entry that a later leader has replaced.
//
// Proof: it returns the value of a put that never reached a majority, after it has accepted new entries from
// a later leader that cannot have had that put.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// An entry that never reached a majority, and whose place a later leader has given to another.
struct replaced_entry {
  const possession* held;
  const raft_message* first_contact; ///< the first append of a later term
  const possession* replacement;
};

std::optional<replaced_entry> find_replaced(const raft_run& run, replica_id replica, put_index put,
                                            instant time) {
  if (run.observed.puts[put]->ok() || !run.first_appends[put])
    return std::nullopt;
  const auto* held = possession_of(run, replica, put, time);
  const auto term = held ? run.term_of(*held->appends.back()) : std::nullopt;
  if (!term || run.who_may_have(put, time).size() >= run.observed.majority())
    return std::nullopt;
  const auto is_of_successor = [&](const raft_message* item) {
    return item->part == role::append && run.term_of(*item) > term && !run.may_have(item->from, put, time);
  };
  const auto& all = run.possessions[replica.value];
  for (const auto* later = held; later != all.data() + all.size() && later->proof->sent < time; ++later) {
    const auto& append = *later->appends.back();
    const auto is_new = [&](put_index other) {
      return later->includes(other) && run.is_new_in_term(other, append);
    };
    if (!is_of_successor(&append) || std::ranges::none_of(append.body->puts, is_new))
      continue;
    const auto inputs = run.arrived_between(replica, held->proof->sent, append.arrival);
    const auto first = std::ranges::find_if(inputs, is_of_successor);
    return replaced_entry{held, first == inputs.end() ? &append : *first, later};
  }
  return std::nullopt;
}

/// Whether a replica has returned the value before it met a later leader. Then the replicas apply or read
/// entries early, which is another mistake.
bool was_read_before(const raft_run& run, const std::string& value, instant time) {
  return std::ranges::any_of(run.observed.operations, [&](const operation& item) {
    return !item.is_put && item.value == value && item.ok() && item.ok()->sent < time;
  });
}

instance word_unchecked_commit(const raft_run& run, const operation& get, put_index put,
                               const replaced_entry& entry) {
  const auto& ok = *get.ok();
  const auto value = quote_start(get.value);
  const auto successor = to_string(entry.first_contact->from);
  auto contact = arrival(*entry.first_contact, fmt::format("first hears from {}, which lacks it", successor));
  contact.shows_code = true;
  return {{rule::unchecked_commit,
           ok.from,
           fmt::format("{} has applied the put of {}, which was never committed: only {} ever had it, and a "
                       "later leader had other entries in its place.",
                       to_string(ok.from), value, list_of(run.who_may_have(put, ok.sent))),
           {sending(*entry.held->proof,
                    fmt::format("has {} in term {}", value, *run.term_of(*entry.held->appends.back()))),
            std::move(contact), decision(*entry.replacement->proof, "accepts entries of a later term"),
            sending(ok, "answers a get with " + value)},
           get.key}};
}

check_result check_unchecked_commit(const checked_run& run) {
  std::multimap<std::string_view, put_index> abandoned; // by key
  for (put_index put = 0; put < run.observed.puts.size(); ++put)
    if (!run.observed.puts[put]->ok() && run.first_appends[put])
      abandoned.emplace(run.observed.puts[put]->key, put);
  check_result result;
  for (const auto& get : run.observed.operations) {
    if (get.is_put || !answering_leader(run, get))
      continue;
    for (auto [item, end] = abandoned.equal_range(get.key); item != end; ++item) {
      const bool is_returned = run.observed.puts[item->second]->value == get.value;
      if (!is_returned && result.is_exercised) // the search is costly
        continue;
      const auto entry = find_replaced(run, get.ok()->from, item->second, get.ok()->sent);
      result.is_exercised |= entry.has_value();
      if (entry && is_returned && !was_read_before(run, get.value, entry->first_contact->arrival))
        result.instances.push_back(word_unchecked_commit(run, get, item->second, *entry));
    }
  }
  return result;
}

} // namespace

definition unchecked_commit() {
  return {
      {.id = rule::unchecked_commit,
       .name = "unchecked-commit",
       .kind = rule_kind::safety,
       .section = "5.3",
       .remedy = "Take the leader's commit index only from an append that matched, and only up to its end.",
       .demand = "A replica applies only committed entries. It adopts the leader's commit index only from "
                 "an append whose previous entry matches its log, and only up to the last entry of that "
                 "append. This also holds for heartbeats. Entries that conflict with the leader's are "
                 "deleted, with all that follow.",
       .situation = "a replica answers a get after a later leader has replaced its entry for that key",
       .may_follow_from = {rule::misplaced_entry, rule::accepted_mismatch, rule::kept_conflict,
                           rule::phantom_entry, rule::ack_beyond_append},
       .code_words = "commit min( leader"},
      {input::appends, input::acks, input::values},
      check_unchecked_commit};
}

} // namespace troupe::diagnosis::rules
