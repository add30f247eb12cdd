// A leader answers a get after it has been replaced.
//
// Proof: the answer misses a put that the leader of a later term had acknowledged before the get was sent.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

check_result check_read_by_deposed_leader(const checked_run& run) {
  check_result result;
  result.is_exercised = any_get(run, [&](const message& get, put_index put) {
    const auto* former = run.leadership_of(get.to, get.arrival);
    return former && term_of_ok(run, put) > former->term &&
           !has_received_term(run, get.to, former->term + 1, get.arrival);
  });
  for (const auto& stale : stale_answers(run))
    if (stale.writer.term > stale.reader.term)
      result.instances.push_back(
          {word_stale(run, rule::read_by_deposed_leader, stale,
                      fmt::format("which its successor {} had acknowledged in term {}",
                                  to_string(stale.writer.replica), stale.writer.term))});
  return result;
}

} // namespace

definition read_by_deposed_leader() {
  return {{.id = rule::read_by_deposed_leader,
           .name = "read-by-deposed-leader",
           .kind = rule_kind::safety,
           .section = "8",
           .remedy = "Confirm a get with a round of appends, or log it. Send those at once, which can cost a "
                     "tier for messages.",
           .demand = "A leader may have been replaced without knowing it. It answers a get only after a "
                     "majority has replied to an append that it sent after the get arrived, or it puts gets "
                     "into the log. Either way it sends the appends at once: a get that waits for the next "
                     "heartbeat costs the grade for latency.",
           .situation = "a leader that has not heard of its successor is asked for that one's put",
           .code_words = "get key value"},
          {input::appends},
          check_read_by_deposed_leader};
}

} // namespace troupe::diagnosis::rules
