// A leader does not answer a put that a majority has stored.
//
// Evidence: it has got the put from the client and appended it, a majority's acknowledgements have reached
// it, and it has gone on leading for a while. The client never gets any reply. It has to happen several
// times.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

constexpr std::size_t min_unanswered = 3;

/// For each put, the acknowledgements that have reached the leader that appended it, one from each follower.
std::vector<raft_messages> acks_by_put(const checked_run& run) {
  std::vector<raft_messages> found(run.observed.puts.size());
  for (const auto& held : run.possessions)
    for (const auto& item : held)
      for (const auto put : item.appends.back()->body->puts)
        if (const auto& first = *run.first_appends[put];
            item.proof->part == role::append_ack && item.proof->is_delivered() &&
            item.proof->to == first.from && item.appends.back()->term == first.term &&
            (found[put].empty() || found[put].back()->from != item.proof->from) && item.includes(put))
          found[put].push_back(item.proof);
  return found;
}

/// Whether the append's sender still sends appends in that term, some time later.
bool leads_on(const checked_run& run, const raft_message& append, instant time) {
  const auto later = time + std::max(run.known.timers.longest_timeout, run.reply_window());
  return std::ranges::any_of(run.sent_between(later, later + run.known.timers.longest_timeout),
                             [&](const raft_message& item) {
                               return item.part == role::append && item.from == append.from &&
                                      item.term == append.term && item.is_delivered();
                             });
}

instance word_unanswered_commit(const checked_run& run, const operation& put, const raft_messages& acks) {
  const auto& request = put.attempts.back().request;
  finding found{
      rule::unanswered_commit,
      request.to,
      fmt::format("{} never answered the put of {}, although {} had acknowledged it, and it went on leading.",
                  to_string(request.to), quote_start(put.value), count_of(acks.size(), "follower")),
      {arrival(request, "gets the put")},
      put.key};
  for (const auto* ack : std::span(acks).first(run.observed.majority() - 1))
    found.evidence.push_back(arrival(*ack, "hears from " + to_string(ack->from)));
  found.evidence.back().shows_code = true;
  return {.found = std::move(found), .has_stalled = [&put](const operation& item) { return &item == &put; }};
}

check_result check_unanswered_commit(const checked_run& run) {
  check_result result;
  std::size_t batched = 0;
  auto all_acks = acks_by_put(run);
  for (put_index put = 0; put < all_acks.size(); ++put) {
    const auto& last = run.observed.puts[put]->attempts.back();
    auto& acks = all_acks[put];
    if (acks.empty() || acks.size() + 1 < run.observed.majority() || last.request.to != acks.front()->to ||
        !run.is_new_in_term(put, *run.first_appends[put]))
      continue;
    std::ranges::sort(acks, {}, &message::arrival);
    const auto* decisive = acks[run.observed.majority() - 2];
    // A leader may discard a reply that comes late.
    if (decisive->arrival - decisive->sent > prompt_reply ||
        !leads_on(run, *run.first_appends[put], decisive->arrival))
      continue;
    batched += put > 0 && std::ranges::count(all_acks[put - 1], decisive) > 0 ? 1 : 0;
    result.is_exercised = batched >= min_unanswered;
    if (last.result == attempt::answer::none)
      result.instances.push_back(word_unanswered_commit(run, *run.observed.puts[put], acks));
  }
  if (result.instances.size() < min_unanswered)
    result.instances.clear();
  return result;
}

} // namespace

definition unanswered_commit() {
  return {
      {.id = rule::unanswered_commit,
       .name = "unanswered-commit",
       .kind = rule_kind::progress,
       .section = "5.3",
       .remedy = "Commit once a majority has the entry, yourself included, and answer every put up to it.",
       .demand = "An entry of the leader's term is committed once a majority has stored it, the leader "
                 "included. The commit index can then rise by several entries, and the leader answers the "
                 "client of each.",
       .situation = "one acknowledgement commits several puts",
       .may_follow_from = {rule::misplaced_entry},
       .code_words = "majority quorum commit /2 count>"},
      {input::appends, input::acks, input::values},
      check_unanswered_commit};
}

} // namespace troupe::diagnosis::rules
