// A replica votes for a candidate whose log is behind its own.
//
// Proof by values: the voter has accepted a put in the term in which it was appended, and no other leader
// has reached it since. The candidate can have neither that entry nor a later one.
//
// Proof by positions: the voter must have an entry that is later than the last one in the request.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// An entry that puts a voter's log ahead of a candidate's.
struct advantage {
  const possession* held;
  put_index put;
};

/// Whether the candidate's log can end with an entry that is as new as the put, which `origin` has
/// appended first.
bool may_be_as_new(const raft_run& run, const raft_message& request, put_index put,
                   const raft_message& origin) {
  const auto term = *run.term_of(origin);
  if (run.may_have(request.from, put, request.sent))
    return true;
  for (auto later = run.candidacies.lower_bound({term, replica_id{0}}); later != run.candidacies.end();
       ++later)
    if (const auto& other = later->second;
        other.replica == request.from && other.term != request.term && other.leads_from() <= request.sent)
      return true;
  return std::ranges::any_of(run.arrived_between(request.from, {}, request.sent), [&](const auto* item) {
    if (item->part != role::append) // a snapshot need not show a value that was overwritten
      return item->part == role::other && !item->body->puts.empty() && item->sent >= origin.sent;
    if (run.was_refused(*item))
      return false;
    const auto other = run.term_of(*item);
    if (other != term)
      return !other || other > term;
    return item->from != origin.from || std::ranges::any_of(item->body->puts, [&](put_index shown) {
             return run.first_appends[shown]->serial >= origin.serial;
           });
  });
}

/// Follows values instead of indexes, which every replica counts in its own way. The voter's log ends in the
/// term of an entry that the candidate lacks, or later, and the candidate's does not end later (5.4.1).
std::optional<advantage> find_advantage(const raft_run& run, const raft_message& request, instant decided) {
  const auto& held = run.possessions[request.to.value];
  const auto later =
      std::ranges::lower_bound(held, request.arrival, {}, [](const auto& item) { return item.proof->sent; });
  if (later == held.begin())
    return std::nullopt;
  const auto& latest = *std::prev(later);
  const auto& append = *latest.appends.back();
  const auto term = run.term_of(append);
  const auto may_replace = [&](const raft_message* item) {
    return item->from != append.from
               ? item->part == role::append || (item->part == role::other && !item->body->puts.empty())
               : item->part == role::append &&
                     (run.term_of(*item) != term ||
                      (item->serial < append.serial && item->arrival > append.arrival));
  };
  const auto put = std::ranges::max(append.body->puts, {},
                                    [&](put_index each) { return run.first_appends[each]->serial; });
  const auto& origin = *run.first_appends[put];
  // A leader may discard an entry that it has not counted for a majority.
  const auto* ok = run.observed.puts[put]->ok();
  const bool is_promised =
      append.from != request.to || (ok && ok->from == request.to && ok->sent < request.arrival);
  if (!term || !is_promised || !latest.includes(put) || !run.is_new_in_term(put, append) ||
      may_be_as_new(run, request, put, origin) ||
      std::ranges::any_of(run.arrived_between(request.to, append.sent, decided), may_replace))
    return std::nullopt;
  return advantage{&latest, put};
}

/// The entry by which the voter's log must be ahead of the one that the request describes.
std::optional<promise> find_later_entry(const checked_run& run, const raft_message& request,
                                        instant decided) {
  const auto last = run.tree.last_entry_of(request);
  if (last && decided < run.logs.valid_until)
    for (const auto& given : run.logs.must_have(request.to, request.arrival, decided))
      if (given.entry > *last)
        return given;
  return std::nullopt;
}

instance with_vote(const raft_run& run, const vote& cast, finding found) {
  const auto candidate = cast.request->from;
  found.evidence.push_back(arrival(*cast.request, "is asked by " + to_string(candidate)));
  found.evidence.push_back(decision(*cast.grant, "votes for it"));
  return {std::move(found), [=, &run](put_index lost) {
            return has_won(run, candidate, *cast.request->term) && cast.grant->is_delivered() &&
                   run.may_have(cast.grant->from, lost, cast.grant->sent) &&
                   !run.may_have(candidate, lost, cast.request->sent);
          }};
}

instance word_vote_for_stale_log(const raft_run& run, const vote& cast, const advantage& ahead) {
  const auto voter = cast.grant->from;
  const auto candidate = cast.request->from;
  const auto& put = *run.observed.puts[ahead.put];
  const auto& append = *ahead.held->appends.back();
  const auto value = quote_start(put.value);
  finding found{
      rule::vote_for_stale_log,
      voter,
      fmt::format("{0} voted for {1} in term {2}, although it had the put of {3} from term {4}, and {1} "
                  "had neither that entry nor a later one.",
                  to_string(voter), to_string(candidate), *cast.request->term, value, *run.term_of(append)),
      {},
      put.key};
  if (append.from != voter)
    found.evidence.push_back(arrival(append, fmt::format("gets {} from {}", value, to_string(append.from))));
  found.evidence.push_back(append.from == voter ? sending(append, "replicates " + value)
                                                : decision(*ahead.held->proof, "accepts it"));
  const auto offers = run.arrived_between(candidate, put.first_sent(), cast.request->sent);
  if (const auto offer =
          std::ranges::find_if(offers, [&](const auto* item) { return item->body->carries(ahead.put); });
      offer != offers.end())
    found.evidence.push_back(
        arrival(**offer, fmt::format("gets {} from an old leader, and does not accept it", value)));
  return with_vote(run, cast, std::move(found));
}

instance word_vote_for_stale_log(const checked_run& run, const vote& cast, const promise& given) {
  return with_vote(
      run, cast,
      {rule::vote_for_stale_log, cast.grant->from,
       fmt::format("{} had {}, but voted in term {} for {}, whose log ended with {}.",
                   to_string(cast.grant->from), run.tree.name_of(given.entry), *cast.request->term,
                   to_string(cast.request->from), run.tree.name_of(*run.tree.last_entry_of(*cast.request))),
       quote_promise(run, given)});
}

check_result check_vote_for_stale_log(const checked_run& run) {
  check_result result;
  result.is_exercised =
      !run.votes.empty() && std::ranges::any_of(run.messages, [&](const raft_message& item) {
        const auto* own = item.part == role::vote_request && item.is_delivered()
                              ? run.term_of(item.to, item.arrival)
                              : nullptr;
        return own && own->term < item.term &&
               (find_advantage(run, item, item.arrival) || find_later_entry(run, item, item.arrival));
      });
  const bool values_tell = !has_ambiguous_indexes(run);
  for (const auto& cast : run.votes)
    if (const auto ahead = values_tell ? find_advantage(run, *cast.request, cast.grant->sent) : std::nullopt)
      result.instances.push_back(word_vote_for_stale_log(run, cast, *ahead));
    else if (const auto given = find_later_entry(run, *cast.request, cast.grant->sent))
      result.instances.push_back(word_vote_for_stale_log(run, cast, *given));
  return result;
}

} // namespace

definition vote_for_stale_log() {
  return {{.id = rule::vote_for_stale_log,
           .name = "vote-for-stale-log",
           .kind = rule_kind::safety,
           .section = "5.4.1",
           .remedy = "Refuse a candidate whose last entry has a lower term, or the same term and a lower "
                     "index.",
           .demand =
               "A replica stores and keeps the entries that it has accepted, committed or not, and "
               "refuses a candidate whose log is behind its own. It compares the terms of the last "
               "entries first, and then the lengths. That works only if a conflicting entry was deleted "
               "with all that follow it.",
           .situation = "a candidate asks a replica whose log is provably ahead",
           .may_follow_from = {rule::misplaced_entry, rule::stale_term_accepted, rule::accepted_mismatch,
                               rule::kept_conflict, rule::dropped_entry, rule::phantom_entry},
           .code_words = "if last log term >"},
          {input::vote_requests, input::votes, input::appends, input::acks, input::values},
          check_vote_for_stale_log};
}

} // namespace troupe::diagnosis::rules
