// A leader brings a follower up to date slowly, or never.
//
// Evidence of the first, under a steady load: many refusals and appends with old entries follow each other
// for a second or more. Of the second: the two are in touch for several election timeouts, and the leader
// never sends a put that the follower lacks, although that put waits for its answer or later ones follow.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// A leader's work to bring one follower up to date.
struct repair {
  duration length() const {
    return steps.empty() ? duration::zero() : steps.back()->sent - steps.front()->sent;
  }

  raft_messages steps; ///< refusals, and appends that bring old entries
  std::size_t refusals = 0;
  std::size_t entries = 0;
};

/// Whether a refusal only tells its receiver of a higher term.
bool is_about_term(const raft_run& run, const raft_message& refusal) {
  const auto* append = run.last_request_before(refusal);
  return append && append->term && (refusal.term > append->term || run.is_stale(*append));
}

/// Whether the follower that refuses has nothing to repair: every append so far has reached it, and all puts
/// have come from this leader, in one term.
bool has_missed_nothing(const raft_run& run, const raft_message& refusal) {
  const auto* leader = run.leadership_of(refusal.to, refusal.sent);
  return std::ranges::none_of(run.sent_between({}, refusal.sent), [&](const raft_message& item) {
    return item.part == role::append &&
           ((item.to == refusal.from && !item.is_delivered()) ||
            (!item.body->puts.empty() && run.leadership_of(item.from, item.sent) != leader));
  });
}

/// Points to the previous index and term if nothing else explains the refusal. Going back cannot help then.
void explain_refusal(const raft_run& run, const raft_message& refusal, finding& found) {
  const auto* append = run.last_request_before(refusal);
  if (!append || !run.shows_values || !has_missed_nothing(run, refusal))
    return;
  found.summary += " No append to it had been lost.";
  found.remedy = "Check the previous index and term that the leader sends, and how the follower compares "
                 "them with its log.";
  found.evidence = {decision(*append, "sends an append"), sending(refusal, "refuses")};
}

std::vector<repair> find_repairs(const raft_run& run) {
  constexpr duration old_age = 500ms;
  std::map<std::pair<replica_id, replica_id>, repair> open; // by leader and follower
  std::vector<std::vector<bool>> has(run.observed.replicas, std::vector<bool>(run.observed.puts.size()));
  std::vector<repair> all;
  for (const auto& item : run.messages) {
    std::size_t old_entries = 0;
    if (item.part == role::append && item.is_delivered())
      for (const auto put : item.body->puts) {
        old_entries += !has[item.to.value][put] && item.sent - run.first_appends[put]->sent > old_age ? 1 : 0;
        has[item.to.value][put] = true;
      }
    // A follower that accepts a new put has caught up.
    if (const auto* append = item.part == role::append_ack ? run.last_request_before(item) : nullptr;
        append && !append->body->puts.empty() &&
        item.sent - run.first_appends[append->body->puts.back()]->sent < old_age)
      all.push_back(std::exchange(open[{item.to, item.from}], {}));
    const bool is_refusal = item.part == role::append_refusal && !is_about_term(run, item);
    if (!is_refusal && old_entries == 0)
      continue;
    auto& current = open[is_refusal ? std::pair(item.to, item.from) : std::pair(item.from, item.to)];
    if (!current.steps.empty() && item.sent - current.steps.back()->sent > old_age)
      all.push_back(std::exchange(current, {}));
    current.steps.push_back(&item);
    current.refusals += is_refusal ? 1 : 0;
    current.entries += old_entries;
  }
  for (auto& item : open)
    all.push_back(std::move(item.second));
  return all;
}

std::optional<instance> find_slow_repair(const checked_run& run) {
  constexpr std::size_t min_steps = 15;
  auto repairs = find_repairs(run);
  std::erase_if(repairs,
                [](const repair& item) { return item.steps.size() < min_steps || item.length() < 1s; });
  if (repairs.empty())
    return {};
  const auto& worst = *std::ranges::max_element(repairs, {}, &repair::length);
  const auto& first = *worst.steps.front();
  const auto [leader, follower] =
      first.part == role::append ? std::pair(first.from, first.to) : std::pair(first.to, first.from);
  const auto progress = worst.entries == 0
                            ? ""
                            : fmt::format(", and got {} in {}", count_of(worst.entries, "missed put"),
                                          count_of(worst.steps.size() - worst.refusals, "append"));
  finding found{rule::slow_repair,
                leader,
                fmt::format("{} spent {} on the log of {}, which refused {}{}.", to_string(leader),
                            format_span(worst.length()), to_string(follower),
                            count_of(worst.refusals, "append"), progress),
                {},
                "",
                repairs.size()};
  for (const auto* step : {worst.steps[0], worst.steps[1], worst.steps.back()})
    found.evidence.push_back(step->part == role::append
                                 ? sending(*step, "sends old entries")
                                 : handling(*step, step->is_delivered() ? "gets a refusal" : "refuses"));
  if (const auto last = std::ranges::find(worst.steps.rbegin(), worst.steps.rend(), role::append_refusal,
                                          &raft_message::part);
      last != worst.steps.rend())
    explain_refusal(run, **last, found);
  return instance{std::move(found)};
}

/// A leader's appends to one follower, while no partition was between them.
struct contact {
  const candidacy* leader = nullptr;
  raft_messages appends{};
  raft_messages refusals{}; ///< that have arrived
};

std::vector<contact> find_contacts(const raft_run& run) {
  std::map<std::pair<replica_id, replica_id>, contact> open; // by leader and follower
  std::vector<contact> all;
  for (const auto& item : run.messages) {
    const bool is_append = item.part == role::append;
    auto& current = open[is_append ? std::pair(item.from, item.to) : std::pair(item.to, item.from)];
    const auto* leader = is_append ? run.leadership_of(item.from, item.sent) : current.leader;
    const bool is_cut = item.is_delivered()
                            ? item.arrival - item.sent > run.known.timers.election_timeout / 2 ||
                                  run.is_stale(item) ||
                                  (item.part == role::append_refusal && is_about_term(run, item)) ||
                                  !run.observed.is_running(item.to, item.arrival)
                            : item.outcome != "lost";
    if ((is_cut || leader != current.leader) && !current.appends.empty())
      all.push_back(std::exchange(current, {}));
    current.leader = leader;
    if (!is_cut && leader &&
        (is_append || (item.part == role::append_refusal && item.is_delivered() && !current.appends.empty())))
      (is_append ? current.appends : current.refusals).push_back(&item);
  }
  for (auto& item : open)
    all.push_back(std::move(item.second));
  return all;
}

instance word_no_repair(const checked_run& run, const contact& link, put_index put,
                        std::span<const raft_message* const> since) {
  const auto& last = *since.back();
  const auto value = quote_start(run.observed.puts[put]->value);
  finding found{
      rule::slow_repair,
      last.from,
      fmt::format("{} did not send the put of {} to {}, which lacked it, in {} over {}{}.",
                  to_string(last.from), value, to_string(last.to), count_of(since.size(), "append"),
                  format_span(last.sent - since.front()->sent),
                  link.refusals.empty() ? "" : ", despite " + count_of(link.refusals.size(), "refusal")),
      {sending(*run.first_appends[put], "first replicates " + value),
       decision(last, "still does not send it")}};
  if (!link.refusals.empty()) {
    found.evidence.back().shows_code = false;
    found.evidence.push_back(handling(*link.refusals[link.refusals.size() / 2], "gets a refusal"));
    explain_refusal(run, *link.refusals.back(), found);
  }
  return {.found = std::move(found), .has_stalled = sent_during(since.front()->sent, last.sent)};
}

/// Looks for a put that the follower lacks, and that the leader has not sent it for long.
void check_contact(const checked_run& run, const contact& link, check_result& result) {
  constexpr std::ptrdiff_t min_appends = 8, min_later_puts = 3;
  const auto time_limit =
      std::max<duration>(2 * run.known.timers.longest_timeout, min_appends * run.reply_window());
  if (link.appends.empty() || link.appends.back()->sent - link.appends.front()->sent < time_limit)
    return;
  const auto& last = *link.appends.back();
  for (put_index put = 0; put < run.observed.puts.size(); ++put) {
    const auto* first = run.first_appends[put];
    if (!first || first->sent > last.sent - time_limit ||
        run.may_have(last.to, put, first->sent + run.wide_reply_window()) ||
        (run.leadership_of(first->from, first->sent) != link.leader &&
         !(run.observed.puts[put]->ok() && inherited(run, *link.leader, put))))
      continue;
    result.is_exercised = true;
    const auto sent = std::find_if(link.appends.rbegin(), link.appends.rend(), [&](const auto* item) {
      return item->body->carries(put) || item->sent <= first->sent;
    });
    const std::span since(sent.base(), link.appends.end());
    if (run.may_have(last.to, put, last.sent + time_limit) || std::ssize(since) < min_appends ||
        last.sent - since.front()->sent < time_limit)
      continue;
    const bool is_waiting = run.observed.puts[put]->attempts.back().result == attempt::answer::none &&
                            run.who_may_have(put, last.sent).size() < run.observed.majority();
    if (is_waiting || std::ssize(link.refusals) >= min_appends ||
        std::ranges::count_if(since, [](const auto* item) { return !item->body->puts.empty(); }) >=
            min_later_puts)
      return result.instances.push_back(word_no_repair(run, link, put, since));
  }
}

check_result check_slow_repair(const checked_run& run) {
  check_result result;
  for (const auto& link : find_contacts(run))
    check_contact(run, link, result);
  if (auto slow = run.scenario.requests > 0 ? find_slow_repair(run) : std::nullopt)
    result.instances.push_back(std::move(*slow));
  return result;
}

} // namespace

definition slow_repair() {
  return {
      {.id = rule::slow_repair,
       .name = "slow-repair",
       .kind = rule_kind::progress,
       .section = "5.3",
       .remedy = "Repeat what a follower has not acknowledged. At a refusal, go back at once to where it "
                 "ends.",
       .demand =
           "A leader sends entries again until the follower has acknowledged them. A follower that "
           "refuses an append can say where its log ends, or where the conflicting term begins. The "
           "leader then goes back there at once, and sends many entries in each append. If a follower "
           "refuses although it has missed nothing, the previous index or term is sent or compared wrongly.",
       .situation = "a follower misses a put, and then stays in touch with its leader",
       .may_follow_from = {rule::misplaced_entry},
       .code_words = "next - index"},
      {input::appends},
      check_slow_repair};
}

} // namespace troupe::diagnosis::rules
