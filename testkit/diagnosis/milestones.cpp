#include "testkit/diagnosis/milestones.hpp"

#include <algorithm>

namespace troupe::diagnosis {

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
  const bool forwards = any_message([&](const message& item) {
    return !item.body->puts.empty() && known.interpret(item).part == role::other;
  });
  return {
      {"starting", "", true},
      {"requests for votes",
       "After a random timeout without a leader, raise your term and ask all peers for votes. Wait for "
       "messages with `select` and a timeout, because `recvfrom` alone blocks (5.2).",
       known.has(role::vote_request)},
      {"votes", "Answer a request for votes, and grant one vote in each term (5.2).", known.has(role::vote)},
      {"a leader's heartbeats",
       "With a majority's votes, become the leader, and send all peers heartbeats with your term (5.2).",
       known.has(role::append)},
      {"redirects to the leader",
       "As a follower, answer a client with `redirect`, its MID, and the leader's id in `leader` (8).",
       forwards || any_request(is_redirected)},
      {"replication of puts",
       "As the leader, add each put to your log, and send it to the followers in an append (5.3).",
       any_message(has_entries)},
      {"answers to puts",
       "Let followers acknowledge appends. Once a majority has an entry, apply it, and answer its client "
       "with `ok` and the MID (5.3).",
       answers_puts},
      {"answers to gets", "As the leader, answer a get with `ok`, its MID, and the key's `value` (8).",
       any_request([](const operation& item) { return !item.is_put && !item.value.empty(); })},
  };
}

} // namespace troupe::diagnosis
