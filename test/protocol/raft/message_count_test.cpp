// Bounds on the number of peer messages.

#include "test/support/core_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::message_count_test {

TEST_SUITE_BEGIN("message count");

namespace {

std::size_t appends_to(const core_fixture& node, std::size_t follower) {
  return node.sent<append_request>(follower).size();
}

} // namespace

TEST_CASE("a committed put costs four messages among five replicas, two among three") {
  for (const std::size_t size : {3U, 5U}) {
    CAPTURE(size);
    core_cluster group(size);
    const auto leader = group.elect();
    group.run_for(1s);
    std::size_t messages = 0;
    group.should_drop = [&](const auto&) {
      ++messages;
      return false;
    };
    for (int i = 0; i < 500; ++i) {
      group.step(leader, raft::propose{{make_put(fmt::format("{}", i))}});
      group.run_for(10ms);
      REQUIRE(group.core(leader).commit_index() == group.core(leader).log().last_index());
    }
    CHECK(messages == 500 * (size - 1));
  }
}

TEST_CASE("new entries go to just enough followers, in rotation") {
  core_fixture node(5);
  node.become_leader();
  std::vector<std::size_t> append_counts(5);
  for (int i = 0; i < 20; ++i) {
    node.propose("a");
    CHECK(node.sent() == 2);
    std::vector<std::size_t> recipients;
    for (std::size_t follower = 1; follower < 5; ++follower)
      if (appends_to(node, follower) == 1)
        recipients.push_back(follower);
    for (const auto follower : recipients)
      ++append_counts[follower];
    node.accept(recipients);
    CHECK(node->commit_index() == node->log().last_index());
  }
  for (std::size_t follower = 1; follower < 5; ++follower)
    CHECK(append_counts[follower] == 10);
}

TEST_CASE("the all-followers policy sends each entry and each commit index to every follower at once") {
  core_fixture node(5, {.replication = raft::replication_mode::all_followers});
  node.become_leader();
  node.propose("a");
  for (std::size_t follower = 1; follower < 5; ++follower)
    CHECK(appends_to(node, follower) == 1);
  node.accept({1, 2});
  CHECK(node.sent() == 4);
  for (std::size_t follower = 1; follower < 5; ++follower)
    CHECK(node.only_sent<commit_notice>(follower).commit == node->log().last_index());
}

TEST_CASE("the leader tries another follower when a response is late") {
  core_fixture node(5);
  node.become_leader();
  node.propose("a");
  std::vector<std::size_t> first;
  std::vector<std::size_t> others;
  for (std::size_t follower = 1; follower < 5; ++follower)
    (appends_to(node, follower) == 1 ? first : others).push_back(follower);
  REQUIRE(first.size() == 2);
  node.accept({first[0]});
  REQUIRE(node->commit_index() < node->log().last_index());
  CHECK(node.sent() == 0);
  const auto sent_at = node.now();
  node.time_out();
  // The measured round-trip time is zero, so the timeout is retry_min.
  CHECK(node.now() == sent_at + node->settings().retry_min);
  CHECK(node.sent() == 1);
  CHECK(appends_to(node, others[0]) + appends_to(node, others[1]) == 1);
  node.accept({appends_to(node, others[0]) ? others[0] : others[1]});
  CHECK(node->commit_index() == node->log().last_index());
}

TEST_CASE("a follower that lost acknowledged entries is treated as unresponsive") {
  core_fixture node(3);
  node.become_leader();
  node.advance(node->settings().heartbeat_interval);
  node.step(raft::deadline_passed{});
  node.accept({2});
  node.receive(1, make_rejected(1, node.progress_of(1).last_sequence.value, 0, 1));
  CHECK(node.effects.input_error.has_value());
  node.advance(node->settings().retry_min);
  for (int i = 0; i < 4; ++i) {
    node.propose("a");
    CHECK(appends_to(node, 2) == 1);
    node.accept({2});
    CHECK(node->commit_index() == node->log().last_index());
  }
}

TEST_CASE("no further follower is tried until a retry times out") {
  core_fixture node(5);
  node.become_leader();
  node.propose("a");
  std::vector<std::size_t> tried(5);
  for (std::size_t follower = 1; follower < 5; ++follower)
    tried[follower] += appends_to(node, follower);
  // No follower responds. The leader tries the two that a quorum needs, round-robin.
  for (int attempt = 1; attempt < 4; ++attempt) {
    node.time_out();
    CHECK(node.sent() == 2);
    for (std::size_t follower = 1; follower < 5; ++follower)
      tried[follower] += appends_to(node, follower);
    const auto [min_tries, max_tries] = std::minmax_element(tried.begin() + 1, tried.end());
    CHECK(*max_tries - *min_tries == (attempt % 2 == 0 ? 1U : 0U));
  }
}

TEST_CASE("followers with more retries are tried last") {
  core_fixture node(5);
  node.become_leader();
  std::size_t sent_to_crashed = 0;
  std::size_t total_sent = 0;
  const auto started_at = node.now();
  for (int i = 0; i < 200; ++i) {
    node.propose("a");
    // Follower 1 is down, and the others lose a third of their messages.
    for (int tries = 0; node->commit_index() < node->log().last_index() && tries < 100; ++tries) {
      std::vector<std::size_t> responding;
      for (std::size_t follower = 1; follower < 5; ++follower) {
        if (appends_to(node, follower) == 0)
          continue;
        ++total_sent;
        sent_to_crashed += follower == 1 ? 1 : 0;
        if (follower != 1 && total_sent % 3 != 0)
          responding.push_back(follower);
      }
      responding.empty() ? (void)node.time_out() : node.accept(responding);
    }
    REQUIRE(node->commit_index() == node->log().last_index());
    node.advance(100ms);
  }
  const auto elapsed = node.now() - started_at;
  CHECK(total_sent >= 500);
  CHECK(sent_to_crashed <= static_cast<std::size_t>(elapsed / node->settings().heartbeat_interval) / 2 + 16);
}

TEST_CASE("heartbeats bring the log and commit index of all followers up to date") {
  core_cluster group(5);
  const auto leader = group.elect();
  group.step(leader, raft::propose{{make_put("a")}});
  group.run_for(2 * group.core(leader).settings().heartbeat_interval + 10ms);
  for (std::size_t i = 0; i < 5; ++i)
    CHECK(group.core(i).commit_index() == group.core(leader).log().last_index());
}

TEST_CASE("an idle leader sends only heartbeats") {
  core_cluster group(5);
  const auto leader = group.elect();
  group.run_for(5s);
  std::size_t messages = 0;
  group.should_drop = [&](const auto&) {
    ++messages;
    return false;
  };
  group.run_for(40s);
  const auto interval = group.core(leader).settings().heartbeat_interval;
  CHECK(messages <= 4 * 2 * (40s / interval + 1));
}

namespace {

/// Commits each value through two followers. Returns the followers used for the last one.
std::vector<std::size_t> commit(core_fixture& node, const std::vector<std::string>& values) {
  std::vector<std::size_t> recipients;
  for (const auto& value : values) {
    node.propose(value);
    recipients.clear();
    for (std::size_t follower = 1; follower < 5; ++follower)
      if (appends_to(node, follower) == 1)
        recipients.push_back(follower);
    node.accept(recipients);
    REQUIRE(node->commit_index() == node->log().last_index());
    CHECK(node.sent() == 0);
  }
  return recipients;
}

std::size_t notices_after_delay(core_fixture& node) {
  node.advance(node->settings().commit_notice_delay);
  node.step(raft::deadline_passed{});
  std::size_t notices = 0;
  for (std::size_t follower = 1; follower < 5; ++follower)
    notices += node.sent<commit_notice>(follower).size();
  CHECK(node.sent() == notices);
  return notices;
}

} // namespace

TEST_CASE("after a failover, an idle leader sends a commit notice to one up-to-date follower") {
  core_fixture node(5, {}, make_stored_state(1, no_replica, {1}));
  node.become_leader();
  const auto recipients = commit(node, {"a"});
  REQUIRE(recipients.size() == 2);
  CHECK(notices_after_delay(node) == 1);
  CHECK(node.sent<commit_notice>(recipients[0]).size() + node.sent<commit_notice>(recipients[1]).size() == 1);
  CHECK(notices_after_delay(node) == 0);
}

TEST_CASE("the first leader sends a commit notice only for two or more unannounced entries") {
  core_fixture node(5);
  node.become_leader();
  commit(node, {"a"});
  CHECK(notices_after_delay(node) == 0);
  commit(node, {"b"});
  CHECK(notices_after_delay(node) == 0);
  node.step(raft::propose{{make_put("c"), make_put("d")}});
  for (const auto& message : node.effects.send_now)
    CHECK(std::get<append_request>(message.message).commit == log_index{3});
  node.accept({1, 2, 3, 4});
  REQUIRE(node->commit_index() == log_index{5});
  CHECK(notices_after_delay(node) == 1);
  CHECK(notices_after_delay(node) == 0);
}

TEST_CASE("an unreachable follower gets fewer heartbeats until it responds") {
  core_fixture node(5);
  node.become_leader();
  const auto& opts = node->settings();
  // Counts the appends to follower 1 over a period. The other followers always respond.
  const auto heartbeats_in = [&](duration span, bool responds) {
    std::size_t count = 0;
    for (const auto end = node.now() + span; node.now() < end;) {
      node.time_out();
      const bool was_sent = appends_to(node, 1) == 1;
      count += was_sent ? 1 : 0;
      std::vector<std::size_t> responding;
      for (std::size_t follower = responds ? 1 : 2; follower < 5; ++follower)
        if (appends_to(node, follower) == 1)
          responding.push_back(follower);
      node.accept(responding);
    }
    return count;
  };
  CHECK(heartbeats_in(2 * opts.election_timeout_max, false) >=
        2 * opts.election_timeout_max / opts.heartbeat_interval - 1);
  const auto reduced = heartbeats_in(16 * opts.heartbeat_interval, false);
  CHECK(reduced >= 3);
  CHECK(reduced <= 5);
  node.receive(1, make_accepted(1, node.progress_of(1).last_sequence.value, 1));
  CHECK(heartbeats_in(16 * opts.heartbeat_interval, true) >= 15);
}

TEST_CASE("a leader responds to a pre-vote with a single append") {
  core_fixture node(5);
  node.become_leader();
  node.receive(3, pre_vote_request{{2}, {1}, {1}});
  CHECK(node.sent() == 1);
  CHECK(appends_to(node, 3) == 1);
}

TEST_CASE("retries to an unresponsive follower back off") {
  core_fixture node(2);
  node.become_leader();
  node.propose("a");
  std::size_t retries = 0;
  const auto started_at = node.now();
  for (int deadlines = 0; node.now() < started_at + 1s && deadlines < 100; ++deadlines) {
    node.time_out();
    retries += node.sent();
  }
  CHECK(retries >= 5);
  CHECK(retries <= 12);
}

TEST_SUITE_END();

} // namespace troupe::test::message_count_test
