#include "testkit/diagnosis/milestones.hpp"

#include "testkit/diagnosis/raft_run.hpp"

#include <algorithm>

namespace troupe::diagnosis {

namespace {

/// Whether a replica passes a put on outside its appends, in a message of its own or within a reply.
bool forwards_puts(const transcript& run, const protocol& known) {
  return std::ranges::any_of(run.peer_messages, [&](const message& item) {
    const auto part = known.interpret(item).part;
    return std::ranges::any_of(item.body->puts, [&](put_index put) {
      return part == role::other || (part != role::append && passes_on(item, *run.puts[put]));
    });
  });
}

} // namespace

std::vector<milestone> find_milestones(const std::vector<const transcript*>& runs, const protocol& known) {
  const auto any_request = [&](auto test) {
    return std::ranges::any_of(runs,
                               [&](const auto* run) { return std::ranges::any_of(run->operations, test); });
  };
  const auto any_message = [&](auto test) {
    return std::ranges::any_of(
        runs, [&](const auto* run) { return std::ranges::any_of(run->peer_messages, test); });
  };
  const bool answers_puts = any_request([](const operation& item) { return item.is_put && item.ok(); });
  const auto has_entries = [&](const message& item) {
    const auto meaning = known.interpret(item);
    return meaning.part == role::append &&
           (!item.body->puts.empty() || (answers_puts && !meaning.is_heartbeat));
  };
  const auto is_redirected = [](const operation& item) {
    return item.attempts.front().result == attempt::answer::redirect &&
           item.attempts.front().leader != no_replica;
  };
  const bool forwards =
      std::ranges::any_of(runs, [&](const auto* run) { return forwards_puts(*run, known); });
  const bool has_unknown =
      any_message([&](const auto& item) { return known.interpret(item).part == role::other; });
  std::vector<milestone> steps{{"starting", "", true}};
  const auto add_unless_doubted = [&](std::initializer_list<role> parts, milestone step) {
    step.may_be_unrecognized = has_unknown && !known.is_recognized();
    if (step.is_reached ||
        std::ranges::none_of(parts, [&](role part) { return known.doubts.contains(part); }))
      steps.push_back(step);
  };
  add_unless_doubted(
      {role::vote_request},
      {"requests for votes",
       "After a random timeout without a leader, raise your term and ask all peers for votes. Wait for "
       "messages with `select` and a timeout, because `recvfrom` alone blocks (5.2).",
       known.has(role::vote_request)});
  add_unless_doubted(
      {role::vote_request, role::vote},
      {"votes", "Answer a request for votes, and grant one vote in each term (5.2).", known.has(role::vote)});
  add_unless_doubted(
      {role::append},
      {"a leader's heartbeats",
       "With a majority's votes, become the leader, and send all peers heartbeats with your term (5.2).",
       known.has(role::append)});
  steps.push_back(
      {"redirects to the leader",
       "As a follower, answer a client with `redirect`, its MID, and the leader's id in `leader` (8).",
       forwards || any_request(is_redirected)});
  add_unless_doubted(
      {role::append},
      {"replication of puts",
       "As the leader, add each put to your log, and send it to the followers in an append (5.3).",
       any_message(has_entries)});
  steps.push_back(
      {"answers to puts",
       "Let followers acknowledge appends. Once a majority has an entry, apply it, and answer its client "
       "with `ok` and the MID (5.3).",
       answers_puts});
  steps.push_back({"answers to gets",
                   "As the leader, answer a get with `ok`, its MID, and the key's `value` (8).",
                   any_request([](const operation& item) { return !item.is_put && !item.value.empty(); })});
  return steps;
}

} // namespace troupe::diagnosis
