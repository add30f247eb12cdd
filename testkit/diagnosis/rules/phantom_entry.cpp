// A replica has more entries than it was given.
//
// Proof: it campaigns with a last entry of a term that it has not led, at an index that no fitting append,
// and no unreadable message, can have filled in any term.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// The appends with entries that the replica has acknowledged although it had acknowledged those before.
std::vector<const promise*> repeated_appends(const checked_run& run, replica_id replica, instant until) {
  std::vector<const promise*> found;
  for (std::int64_t length = 0; const auto& given : run.logs.promises[replica.value]) {
    if (given.append && given.proof->sent <= until && run.tree.span_of(*given.append).value().prev < length)
      found.push_back(&given);
    length = given.entry.index;
  }
  return found;
}

instance word_phantom_entry(const checked_run& run, const raft_message& request, const log_entry& last,
                            std::int64_t longest) {
  finding found{
      rule::phantom_entry,
      request.from,
      fmt::format("{} said that its log ended with {}, although it had been given no entry beyond index {}.",
                  to_string(request.from), run.tree.name_of(last), run.tree.own_index(longest)),
      {}};
  const auto repeated = repeated_appends(run, request.from, request.sent);
  if (!repeated.empty())
    found.evidence = {arrival(*repeated.front()->append, "gets entries for indexes that it has filled"),
                      decision(*repeated.front()->proof, "accepts them")};
  found.evidence.emplace_back(sending(request, "says that its log ends with " + run.tree.name_of(last)))
      .shows_code = repeated.empty();
  return {std::move(found)};
}

check_result check_phantom_entry(const checked_run& run) {
  check_result result;
  result.is_exercised = std::ranges::any_of(run.logs.confirmed, [&](const promise& given) {
    return !repeated_appends(run, given.proof->from, given.proof->sent).empty();
  });
  const auto& claim = run.logs.impossible_request;
  if (!claim || (claim->broken && claim->last.term < claim->broken->entry.term)) // see kept-conflict
    return result;
  const auto& request = *claim->request;
  // It may also have won a term in silence, and appended entries there.
  std::int64_t longest =
      run.tree.branches.contains(claim->last.term) ? log_tree::first_sure_index - 1 : INT64_MAX;
  for (const auto& [term, branch] : run.tree.branches)
    longest = std::max(longest, std::min(run.logs.last_possible(request.from, term, request.sent),
                                         term < claim->last.term ? branch.top : INT64_MAX));
  if (claim->last.index > longest)
    result.instances.push_back(word_phantom_entry(run, request, claim->last, longest));
  return result;
}

} // namespace

definition phantom_entry() {
  return {{.id = rule::phantom_entry,
           .name = "phantom-entry",
           .kind = rule_kind::safety,
           .section = "5.3",
           .remedy = "Store each entry at its own index: skip those that you have, and replace those that "
                     "conflict.",
           .demand =
               "A follower stores each entry at the index that the append gives it, and adds only those "
               "that it does not have yet. The same entries can arrive several times. Only a leader adds"
               " entries of its own.",
           .situation = "a follower gets the same entry twice, and then campaigns",
           .code_words = "log append( extend( entr +"},
          {input::appends, input::acks, input::values, input::positions, input::last_entries},
          check_phantom_entry};
}

} // namespace troupe::diagnosis::rules
