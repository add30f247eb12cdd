#include "testkit/diagnosis/provocation/steps.hpp"

#include <fmt/format.h>

namespace troupe::diagnosis::steps {

namespace {

/// `{A}, {B}`, for a note.
std::string placeholders_of(std::string_view group) {
  std::string text;
  for (const char letter : group)
    text += fmt::format("{}{{{}}}", text.empty() ? "" : ", ", letter);
  return text;
}

} // namespace

bool is_within(const provoker& run, const raft_message& item, std::string_view group) {
  return run.is_among(item.from, group) && run.is_among(item.to, group);
}

bool involves(const raft_message& item, replica_id replica) {
  return item.from == replica || item.to == replica;
}

bool may_add_idle_entries(const provoker& run, const raft_message& item) {
  return run.is_keeping_awake() && item.part == role::append && !item.is_heartbeat;
}

void begin(provoker& run) {
  const auto has_leader = [&] { return run.leader != no_replica; };
  run.wait_until(has_leader, 4);
  run.then([=, &run] {
    if (!has_leader()) // some replicas wait for a client
      run.keep_awake();
  });
  run.require("a first leader", has_leader, 25);
  for (const int key : {1, 2, 3}) {
    run.write(key);
    run.wait(0.3);
  }
  run.wait(1);
  run.cast();
}

void cut_off_old_leader(provoker& run) {
  run.network("{old_leader} is cut off",
              [&](const auto& item) { return involves(item, run.old_leader) ? drop : deliver; });
}

void cut_off_pair(provoker& run) {
  run.network("{old_leader} and {follower} are cut off together", [&](const auto& item) {
    return involves(item, run.old_leader) == involves(item, run.follower) ? deliver : drop;
  });
}

void heal(provoker& run) { run.network("all messages arrive", {}); }

void await_new_leader(provoker& run) {
  run.require(
      "a new leader", [&] { return run.leader != run.old_leader; }, 25);
}

/// At first `follower` alone times out. If the others refuse to vote while
/// they have a leader, they lose theirs too.
void favour_follower(provoker& run, double timeouts) {
  const auto is_rival_vote = [&](const raft_message& item) {
    return item.part == role::vote && item.to != run.follower;
  };
  run.network("{follower} gets no appends, and nobody else gets votes", [=, &run](const auto& item) {
    return is_rival_vote(item) || (item.part == role::append && item.to == run.follower) ||
                   may_add_idle_entries(run, item)
               ? drop
               : deliver;
  });
  run.wait_until([&] { return run.leader == run.follower; }, 3);
  run.network("only {follower} gets votes, and can send appends", [=, &run](const auto& item) {
    return is_rival_vote(item) || (item.part == role::append && item.from != run.follower) ? drop : deliver;
  });
  run.wait_until([&] { return run.leader == run.follower; }, timeouts);
  heal(run);
}

void connect_only(provoker& run, const std::string& group, const delayed& held) {
  run.network((group.size() < 2 ? "all are cut off" : "in touch are " + placeholders_of(group)) +
                  (held.name.empty() ? "" : ", and " + held.name + " are delayed"),
              [=, &run](const auto& item) {
                return held.test(item) ? hold : is_within(run, item, group) ? deliver : drop;
              });
}

void elect(provoker& run, const std::string& candidates, const std::string& group, const delayed& held) {
  const auto term = std::make_shared<std::optional<std::int64_t>>();
  const auto max_lag = std::make_shared<int>(1); // in terms. Each request may restart a candidate's timer.
  run.then([=, &run] { *term = run.leader_term; });
  run.network(
      "appends are lost, and votes can reach " + placeholders_of(candidates), [=, &run](const auto& item) {
        if (held.test(item) || (item.part == role::append && item.term > *term))
          return hold;
        // Another replica's request only keeps a candidate's term from falling behind.
        if (item.is_campaign() && !run.is_among(item.from, candidates))
          return item.part == role::vote_request && run.is_among(item.to, candidates) &&
                         item.term > run.terms[item.to] + *max_lag
                     ? deliver
                     : drop;
        const bool is_rival_vote = item.part == role::vote && !run.is_among(item.to, candidates);
        return is_within(run, item, group) && item.part != role::append && !is_rival_vote ? deliver : drop;
      });
  const auto has_new_leader = [=, &run] { return run.leader_term != *term; };
  run.wait_until(has_new_leader, 18);
  run.then([=] { *max_lag = 0; }); // for a candidate whose timeout is always the longest
  run.require("a new leader", has_new_leader, 12);
}

void send_puts(provoker& run, int count) {
  for (int put = 0; put < count; ++put) {
    run.put(run.leader, 1 + put % 3);
    if (count > 1)
      run.pad_log(run.leader);
    run.wait(0.03);
  }
}

void reveal_logs(provoker& run) {
  connect_only(run, "");
  run.wait_until([&] { return run.timed_out.size() - run.timed_out.count(run.leader) == 4; },
                 1.5 * run.longest_timeout());
}

} // namespace troupe::diagnosis::steps
