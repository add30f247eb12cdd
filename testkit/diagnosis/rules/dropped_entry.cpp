// A replica loses an entry that it has acknowledged.
//
// Proof: it must have the entry, because no later leader, snapshot or restart can have taken it away. Yet it
// campaigns with a log that ends before it, or as a leader it gives that index to a new put, and never shows
// the old one again.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// The last append between the promise and `until` that ends where the shortened log does, or null.
const raft_message* cutting_append(const checked_run& run, const promise& given, const raft_message& until,
                                   std::int64_t length) {
  const auto inputs = run.arrived_between(until.from, given.proof->sent, until.sent);
  const auto found = std::find_if(inputs.rbegin(), inputs.rend(), [&](const auto* item) {
    return item->entries() && item->read(position::prev_index) == length - std::ssize(*item->entries());
  });
  return found == inputs.rend() ? nullptr : *found;
}

instance word_short_log(const checked_run& run, const impossible_log& claim) {
  const auto& [request, last, given] = claim;
  finding found{
      rule::dropped_entry, request->from,
      fmt::format("{} had {} {}, but later its log ended with {}. No later leader had replaced that entry.",
                  to_string(request->from), given->append ? "acknowledged" : "committed",
                  run.tree.name_of(given->entry), run.tree.name_of(last)),
      quote_promise(run, *given)};
  const auto* cut = cutting_append(run, *given, *request, last.index);
  if (cut)
    found.evidence.push_back(
        handling(*cut, fmt::format("gets an append that ends at index {}", run.tree.own_index(last.index))));
  else
    found.evidence.back().shows_code = true;
  found.evidence.emplace_back(sending(*request, "says that its log ends with " + run.tree.name_of(last)))
      .shows_code = !cut;
  return {.found = std::move(found), .has_omitted = is_between(run.tree, last.index, given->entry)};
}

instance word_overwrite(const checked_run& run, const log_tree::content& sent, const promise& given) {
  const auto& leader = *run.tree.branches.at(*run.term_of(*sent.append)).leader;
  finding found{
      rule::dropped_entry, leader.replica,
      fmt::format("{} was elected with {}, but as the leader of term {} it sent a new entry in that place.",
                  to_string(leader.replica), run.tree.name_of(sent.entry), leader.term),
      quote_promise(run, given)};
  if (leader.first_append->sent < sent.append->sent)
    found.evidence.push_back(decision(*leader.first_append, "begins to lead"));
  found.evidence.push_back(
      decision(*sent.append, fmt::format("sends another entry {}", run.tree.own_index(sent.entry.index))));
  return {.found = std::move(found), .has_omitted = is_between(run.tree, sent.entry.index - 1, given.entry)};
}

/// The promise that a leader breaks by overwriting an entry. If it shows the old put later, it has only given
/// a wrong index. Compaction may blank a put that another has superseded.
std::optional<promise> broken_by(const checked_run& run, const log_tree::content& sent) {
  const auto& append = *sent.append;
  const auto old = run.tree.contents.at(sent.entry).put;
  const auto is_new = [&](put_index put) { return put == no_put || run.first_appends[put] == &append; };
  const auto shows_old = [&](const raft_message& item) {
    return item.from == append.from && item.term == append.term && item.body->carries(old);
  };
  const auto supersedes_old = [&](const operation* put) {
    return put->key == run.observed.puts[old]->key && put->ok() && put->ok()->sent < append.sent;
  };
  if (old == no_put || (sent.put == no_put &&
                        std::ranges::any_of(std::span(run.observed.puts).subspan(old + 1), supersedes_old)))
    return std::nullopt;
  const auto rest =
      std::span(*append.entries())
          .subspan(static_cast<std::size_t>(sent.entry.index - 1 - run.tree.span_of(append)->prev));
  if (append.sent <= run.logs.valid_until && sent.entry.term != run.term_of(append) &&
      std::ranges::all_of(rest, is_new) &&
      std::ranges::none_of(run.sent_between(append.sent, never), shows_old))
    for (const auto& given : run.logs.must_have(append.from, append.sent, append.sent))
      if (run.tree.contains(given.entry, sent.entry))
        return given;
  return std::nullopt;
}

/// Whether an append that ends before the promised entry has arrived soon after the promise.
bool was_overtaken(const checked_run& run, const promise& given) {
  return std::ranges::any_of(
      run.arrived_between(given.proof->from, given.proof->sent,
                          given.proof->sent + run.known.timers.election_timeout),
      [&](const auto* item) {
        const auto prev = item->entries() ? item->read(position::prev_index) : std::nullopt;
        return prev && item->term == given.term && *prev + std::ssize(*item->entries()) < given.entry.index;
      });
}

check_result check_dropped_entry(const checked_run& run) {
  check_result result;
  result.is_exercised = std::ranges::any_of(run.logs.confirmed,
                                            [&](const promise& given) { return was_overtaken(run, given); });
  if (const auto& claim = run.logs.impossible_request;
      claim && claim->broken && run.tree.contains(claim->broken->entry, claim->last))
    result.instances.push_back(word_short_log(run, *claim));
  else if (const auto given = run.tree.replacement ? broken_by(run, *run.tree.replacement) : std::nullopt)
    result.instances.push_back(word_overwrite(run, *run.tree.replacement, *given));
  return result;
}

} // namespace

definition dropped_entry() {
  return {{.id = rule::dropped_entry,
           .name = "dropped-entry",
           .kind = rule_kind::safety,
           .section = "5.3",
           .remedy = "Cut your log only at an entry whose term conflicts. Keep uncommitted entries in every "
                     "role.",
           .demand =
               "A replica keeps every entry that it has acknowledged, committed or not, until an append "
               "has another term's entry at that index. An append can arrive after a later one, so it "
               "must not cut off what follows its entries. A leader never deletes an entry.",
           .situation = "a follower gets an append after a later one, and then campaigns",
           .may_follow_from = {rule::misplaced_entry, rule::stale_term_accepted},
           .code_words = "log log= [: [0: del pop( :]"},
          {input::appends, input::acks, input::values, input::positions, input::last_entries},
          check_dropped_entry};
}

} // namespace troupe::diagnosis::rules
