// A follower answers a get from its own state.
//
// Proof: the answer misses an acknowledged put, its sender has not campaigned in its term, and no message of
// its own has reached a peer between the get and the answer, so it is no proxy.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

bool is_follower(const raft_run& run, replica_id replica, instant time) {
  const auto* claim = run.term_of(replica, time);
  return claim && !run.candidacies.contains({claim->term, replica});
}

bool has_answered_alone(const raft_run& run, const attempt& get) {
  return get.reply.from == get.request.to && get.leader != get.reply.from &&
         std::ranges::none_of(run.sent_between(get.request.sent, get.reply.sent), [&](const auto& item) {
           return item.from == get.reply.from && item.arrival <= get.reply.sent;
         });
}

instance word_read_by_follower(const operation& get, const operation& missed) {
  const auto& ok = *get.ok();
  return {{rule::read_by_follower,
           ok.from,
           fmt::format("{}, as a follower, answered a get from its own state, with {} instead of {}.",
                       to_string(ok.from), quote_start(get.value), quote_start(missed.value)),
           {sending(*missed.ok(), "acknowledges the put of " + quote_start(missed.value)),
            arrival(get.attempts.back().request, "is asked for that key"),
            decision(ok, "answers without that put")},
           get.key}};
}

check_result check_read_by_follower(const checked_run& run) {
  check_result result;
  result.is_exercised = any_get(run, [&](const message& get, put_index put) {
    return is_follower(run, get.to, get.arrival) && !run.may_have(get.to, put, get.arrival);
  });
  for (const auto& get : run.observed.operations)
    if (const auto missed = missed_by(run, get); missed && is_follower(run, get.ok()->from, get.ok()->sent) &&
                                                 has_answered_alone(run, get.attempts.back()))
      result.instances.push_back(word_read_by_follower(get, *run.observed.puts[*missed]));
  return result;
}

} // namespace

definition read_by_follower() {
  return {{.id = rule::read_by_follower,
           .name = "read-by-follower",
           .kind = rule_kind::safety,
           .section = "8",
           .remedy = "Redirect a get to the leader, like a put.",
           .demand = "A follower's state can lag behind the acknowledged puts. It redirects a get, or passes "
                     "it on to the leader.",
           .situation = "a follower is asked for a put that it lacks",
           .code_words = "get key value"},
          {input::vote_requests, input::votes, input::appends},
          check_read_by_follower};
}

} // namespace troupe::diagnosis::rules
