// A follower acknowledges more than an append has matched, and its leader believes it.
//
// Proof: the leader commits an entry that no majority can have, after replies with that index or a higher
// one have made up the majority. Their appends ended before it. A field can look like a match index and not
// be used as one, so the reply alone proves nothing.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

instance word_ack_beyond_append(const checked_run& run, const commit& claim, const acknowledgement& reply) {
  const auto& ack = *reply.ack;
  const auto index = ack.body->text(ack.matched->positions.at(position::match_index).name);
  return {{rule::ack_beyond_append,
           ack.from,
           fmt::format("{} acknowledged index {}, which the append had not matched, and {} then committed {} "
                       "without a majority. Only {} can have had it.",
                       to_string(ack.from), index, to_string(ack.to), run.tree.name_of(claim.entry),
                       list_of(run.logs.who_may_have(claim.entry, claim.proof->sent))),
           {arrival(*reply.appends.front(), "gets an append without that entry"),
            decision(ack, fmt::format("acknowledges index {}", index)),
            sending(*claim.proof, "has committed " + run.tree.name_of(claim.entry))}}};
}

/// Whether the leader has had replies from enough followers with longer, older logs to make a majority, and
/// has then appended an entry that did not reach them.
bool has_hollow_majority(const checked_run& run, const log_tree::content& added) {
  const auto time = added.append->sent + run.wide_reply_window();
  auto counted = run.logs.who_may_have(added.entry, time);
  if (counted.size() >= run.observed.majority() || time >= run.logs.valid_until)
    return false;
  for (const auto& reply : run.logs.acks)
    if (const auto& ack = *reply.ack; reply.term == added.entry.term && ack.is_delivered() &&
                                      ack.arrival > added.append->sent && ack.sent < time &&
                                      std::ranges::count(counted, ack.from) == 0 &&
                                      run.logs.may_have_rival(ack.from, added.entry, ack.sent))
      counted.push_back(ack.from);
  return counted.size() >= run.observed.majority();
}

check_result check_ack_beyond_append(const checked_run& run) {
  check_result result;
  result.is_exercised = std::ranges::any_of(
      run.tree.contents, [&](const auto& item) { return has_hollow_majority(run, item.second); });
  for (const auto& claim : run.logs.commits)
    if (const auto replies = excessive_acks(run, claim); !replies.empty())
      result.instances.push_back(word_ack_beyond_append(run, claim, *replies.front()));
  return result;
}

} // namespace

definition ack_beyond_append() {
  return {
      {.id = rule::ack_beyond_append,
       .name = "ack-beyond-append",
       .kind = rule_kind::safety,
       .section = "5.3",
       .remedy = "Acknowledge the previous index plus the number of entries, not the length of your own "
                 "log.",
       .demand = "An append proves only that the logs agree up to its last entry, and a heartbeat that was"
                 " not checked proves nothing. The follower may have older entries behind that, so the "
                 "leader must not count the length of its log as a match.",
       .situation = "followers with longer, older logs answer a leader whose new entries do not reach them",
       .may_follow_from = {rule::accepted_mismatch, rule::phantom_entry},
       .code_words = "len( log match last true success"},
      {input::appends, input::acks, input::values, input::positions, input::last_entries,
       input::match_indexes},
      check_ack_beyond_append};
}

} // namespace troupe::diagnosis::rules
