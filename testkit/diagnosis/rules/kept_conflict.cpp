// A follower acknowledges entries, but keeps those that they replace.
//
// Proof: it must have the new entry. Yet it campaigns with a last entry of an earlier leader that the new
// entry's leader did not have, or as a leader it sends the replaced put at that index.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// The replica's first promise of an entry that takes the place of `old`, or of one before it.
const promise& first_replacing(const checked_run& run, replica_id replica, const log_entry& old,
                               const promise& broken) {
  const auto& all = run.logs.promises[replica.value];
  const auto first = std::ranges::find_if(all, [&](const promise& item) {
    return item.term == broken.term && !run.tree.contains(old, item.entry);
  });
  return first == all.end() ? broken : *first;
}

instance word_kept_conflict(const checked_run& run, const raft_message& shown, const log_entry& old,
                            const promise& broken) {
  const auto& given = first_replacing(run, shown.from, old, broken);
  const auto shared = run.tree.last_shared(old, given.entry).index;
  finding found{rule::kept_conflict, shown.from,
                fmt::format("{} still had {} after it had acknowledged other entries from index {} on.",
                            to_string(shown.from), run.tree.name_of(old), run.tree.own_index(shared + 1)),
                quote_promise(run, given)};
  found.evidence.back().shows_code = true;
  found.evidence.push_back(sending(shown, (shown.is_campaign() ? "says that its log ends with " : "sends ") +
                                              run.tree.name_of(old)));
  return {.found = std::move(found), .has_omitted = is_between(run.tree, shared, broken.entry)};
}

std::optional<instance> find_in_request(const checked_run& run, const impossible_log& claim) {
  const auto& [request, last, broken] = claim;
  // A replica that inserts entries moves the old ones up.
  const log_entry old{last.term,
                      std::min(last.index, run.logs.last_possible(request->from, last.term, request->sent))};
  if (!broken || old.index == 0 || !run.tree.can_exist(old) || old.term >= broken->term ||
      run.tree.contains(broken->entry, old) || run.tree.contains(old, broken->entry))
    return std::nullopt;
  return word_kept_conflict(run, *request, old, *broken);
}

std::optional<instance> find_in_append(const checked_run& run, const log_tree::content& sent) {
  const auto& append = *sent.append;
  const auto old = std::ranges::find_if(run.tree.contents, [&](const auto& item) {
    return item.first.index == sent.entry.index && item.second.put == sent.put;
  });
  if (sent.put != no_put && old != run.tree.contents.end() && append.sent <= run.logs.valid_until)
    for (const auto& given : run.logs.must_have(append.from, append.sent, append.sent))
      if (given.append && given.term > old->first.term && run.tree.contains(given.entry, sent.entry))
        return word_kept_conflict(run, append, old->first, given);
  return std::nullopt;
}

check_result check_kept_conflict(const checked_run& run) {
  check_result result;
  result.is_exercised = std::ranges::any_of(run.logs.confirmed, [&](const promise& given) {
    return run.logs.may_have_rival(given.proof->from, {given.entry.term, given.entry.index + 1},
                                   given.proof->sent) &&
           run.logs.may_have_rival(given.proof->from, given.entry, given.proof->sent);
  });
  if (auto found = run.logs.impossible_request ? find_in_request(run, *run.logs.impossible_request)
                   : run.tree.replacement      ? find_in_append(run, *run.tree.replacement)
                                               : std::nullopt)
    result.instances.push_back(std::move(*found));
  return result;
}

} // namespace

definition kept_conflict() {
  return {{.id = rule::kept_conflict,
           .name = "kept-conflict",
           .kind = rule_kind::safety,
           .section = "5.3",
           .remedy = "Where a new entry has another term than yours, delete yours and all that follow it.",
           .demand = "If an existing entry has the same index as a new one but another term, the follower "
                     "deletes it and all entries that follow it, and then stores the new ones.",
           .situation = "a follower campaigns after a few entries have replaced many",
           .code_words = "log append( extend( entr [: del != ]="},
          {input::appends, input::acks, input::values, input::positions, input::last_entries},
          check_kept_conflict};
}

} // namespace troupe::diagnosis::rules
