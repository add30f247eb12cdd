// A replica answers a get with a put that is not committed.
//
// Proof: the replicas that the value can have reached are no majority. If the replica has met a later leader
// since, that is unchecked-commit, and if it has acknowledged the put, ack-before-majority.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Whether the replica has had the put from its client as the leader that it still is, and no majority has
/// it.
bool is_pending(const checked_run& run, put_index put, replica_id replica, instant time) {
  const auto& request = run.observed.puts[put]->attempts.back().request;
  const auto* ok = run.observed.puts[put]->ok();
  const auto* leader = run.leadership_of(replica, time);
  if (request.to != replica || request.arrival >= time || (ok && ok->sent <= time) || !leader ||
      leader->leads_from() > request.arrival)
    return false;
  auto holders = run.who_may_have(put, time);
  std::erase(holders, replica);
  return holders.size() + 1 < run.observed.majority();
}

instance word_uncommitted_read(const operation& get, const operation& put) {
  const auto& ok = *get.ok();
  return {
      {rule::uncommitted_read,
       ok.from,
       fmt::format("{} answered a get with {}, before a majority can have had that put.", to_string(ok.from),
                   quote_start(get.value)),
       {handling(put.attempts.back().request, "gets the put"), decision(ok, "answers a get with its value")},
       get.key}};
}

check_result check_uncommitted_read(const checked_run& run) {
  check_result result;
  std::map<std::string_view, std::optional<put_index>> latest; // by key
  for (const auto& request : run.observed.operations) {
    const auto put = run.observed.put_of(request.value);
    const auto& sent = request.attempts.back().request;
    if (request.is_put) {
      latest[request.key] = put;
      continue;
    }
    result.is_exercised =
        result.is_exercised || (latest[request.key] && sent.is_delivered() &&
                                is_pending(run, *latest[request.key], sent.to, sent.arrival));
    if (put && request.ok() && is_pending(run, *put, request.ok()->from, request.ok()->sent))
      result.instances.push_back(word_uncommitted_read(request, *run.observed.puts[*put]));
  }
  return result;
}

} // namespace

definition uncommitted_read() {
  return {{.id = rule::uncommitted_read,
           .name = "uncommitted-read",
           .kind = rule_kind::safety,
           .section = "5.3",
           .remedy = "Apply a put only when it is committed, and answer gets only from what is applied.",
           .demand =
               "A replica applies an entry only when it is committed, and answers gets only from what it"
               " has applied. An uncommitted put can still be lost.",
           .situation = "a leader is asked for a key whose last put has not reached a majority",
           .may_follow_from = {rule::commit_without_majority},
           .code_words = "key value ="},
          {input::appends},
          check_uncommitted_read};
}

} // namespace troupe::diagnosis::rules
