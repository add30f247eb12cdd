#include "testkit/diagnosis/finding.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace troupe::diagnosis {

namespace {

constexpr auto rules = std::to_array<rule_description>({
    {rule::ack_before_majority, "ack-before-majority", "5.3",
     "A leader answers a put only when a majority of all replicas, itself included, has stored that entry. "
     "Each replica counts once.",
     "a put is acknowledged"},
    {rule::leader_without_majority, "leader-without-majority", "5.2",
     "A replica leads a term only with the votes of a majority in that same term. A vote from an earlier "
     "term does not count, and a leader that adopts a higher term becomes a follower, and sends no more "
     "appends, not even retries or heartbeats from a timer.",
     "a replica begins to lead"},
    {rule::double_vote, "double-vote", "5.2",
     "A replica has one vote in each term, and a candidate uses it for itself. It forgets its vote only when "
     "its term rises.",
     "a replica that has voted is asked by another candidate of that term"},
    {rule::vote_for_stale_log, "vote-for-stale-log", "5.4.1",
     "A replica stores and keeps the entries that it has accepted, committed or not, and refuses a candidate "
     "whose log "
     "is behind its own. It compares the terms of the last entries first, and then the lengths. That works "
     "only if a conflicting entry was deleted with all that follow it.",
     "a candidate asks a replica whose log is provably ahead"},
    {rule::stale_term_accepted, "stale-term-accepted", "5.1",
     "A replica rejects a message whose term is below its own, before it changes anything. Its term never "
     "falls.",
     "an append of an old term arrives, and a reply could only be to that append"},
    {rule::unchecked_commit, "unchecked-commit", "5.3",
     "A replica applies only committed entries. It adopts the leader's commit index only from an append "
     "whose previous entry matches its log, and only up to the last entry of that append. This also holds "
     "for heartbeats. Entries that conflict with the leader's are deleted, with all that follow.",
     "a replica answers a get after a later leader has replaced its entry for that key"},
    {rule::read_before_commit, "read-before-commit", "8",
     "A new leader does not know which of its entries are committed. It appends an entry of its own term, "
     "such as a no-op, and holds gets back until it has committed and applied that entry.",
     "a get reaches a new leader before its first commit"},
    {rule::read_by_deposed_leader, "read-by-deposed-leader", "8",
     "A leader may have been replaced without knowing it. It answers a get only after a majority has replied "
     "to an append that it sent after the get arrived, or it puts gets into the log.",
     "a get reaches a former leader that has not heard from its successor"},
    {rule::votes_ignored, "votes-ignored", "5.2",
     "A candidate that has the votes of a majority, its own included, becomes the leader, and sends "
     "heartbeats at once.",
     "a majority's votes reach a candidate"},
    {rule::fails_while_leaderless, "fails-while-leaderless", "8",
     "The course's clients retry at once, and each `fail` counts. Keep requests in a queue while no leader "
     "is known, and serve or redirect them once there is one.",
     ""},
    {rule::stale_redirects, "stale-redirects", "8",
     "The course's clients follow a redirect at once. Keep a request in a queue until a leader has been "
     "heard from, and redirect it then.",
     ""},
    {rule::election_churn, "election-churn", "5.6",
     "The shortest election timeout should span so many heartbeats that they are rarely all lost. Each "
     "append "
     "from the leader restarts the timer, and a new leader sends one at once.",
     ""},
    {rule::slow_repair, "slow-repair", "5.3",
     "A follower that refuses an append can say where its log ends, or where the conflicting term begins. "
     "The "
     "leader then goes back there at once, and sends many entries in each append.",
     ""},
    {rule::needless_messages, "needless-messages", "5.3",
     "Send a heartbeat only to a follower that has had no append for a while, repeat entries only after a "
     "timeout, and put all waiting entries into one append. Longer intervals save the most, above all for "
     "peers that do not reply.",
     ""},
});

} // namespace

std::span<const rule_description> all_rules() { return rules; }

const rule_description& describe(rule which) {
  return *std::ranges::find(rules, which, &rule_description::id);
}

std::optional<rule> rule_named(std::string_view name) {
  const auto found = std::ranges::find(rules, name, &rule_description::name);
  return found == rules.end() ? std::nullopt : std::optional(found->id);
}

std::string format_span(duration span) {
  const auto seconds = in_seconds(span);
  if (seconds >= 1)
    return fmt::format("{:.1f} s", seconds);
  return fmt::format("{:.{}f} ms", seconds * 1000, seconds >= 0.01 ? 0 : 2);
}

} // namespace troupe::diagnosis
