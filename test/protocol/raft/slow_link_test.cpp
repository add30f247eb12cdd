// What `link_progress` postpones, and what it must not (server/docs/design/links.md).

#include "test/support/core_fixture.hpp"

namespace troupe::test::raft_slow_link_test {

using raft::progress_kind;

/// Reports progress ten times per second until the role changes, or for `limit`. Returns the whole seconds.
std::int64_t seconds_in_role(core_fixture& node, std::size_t peer, progress_kind kind,
                             duration limit = 100s) {
  const auto start = node.now();
  for (const auto role = node->role(); node->role() == role && node.now() < start + limit;) {
    node.advance(100ms);
    node.step(raft::link_progress{id_of(peer), kind});
    CHECK(node.effects.ready_reads.empty());
    node.step(raft::deadline_passed{});
  }
  return (node.now() - start) / 1s;
}

struct follower_of_one : core_fixture {
  follower_of_one() : core_fixture(3, {.lease = 0s, .failover_stagger = 5ms}) {
    receive(1, make_append(1, 1, {}, 0, entries_with_terms({1})));
  }
  bool grants_pre_vote() {
    receive(2, pre_vote_request{{2}, {1}, {1}});
    return only_sent<pre_vote_reply>(2).granted;
  }
};

struct elected_leader : core_fixture {
  elected_leader() { become_leader(); }
};

TEST_SUITE_BEGIN("slow links");

TEST_CASE_FIXTURE(follower_of_one, "slow link: the election timeout begins with the leader's last bytes") {
  const auto contact = (*this)->last_leader_contact();
  CHECK(seconds_in_role(*this, 1, progress_kind::arriving, 10s) == 10);
  CHECK((*this)->last_leader_contact() == contact);
  CHECK((*this)->next_deadline() <= now() + 1600ms);
  CHECK_FALSE(grants_pre_vote());
  advance(1s);
  CHECK(grants_pre_vote());
}

TEST_CASE_FIXTURE(follower_of_one, "slow link: a connection that closes in a message ends stickiness") {
  seconds_in_role(*this, 1, progress_kind::arriving, 3s);
  step(raft::connection_closed{id_of(1)});
  CHECK(grants_pre_vote());
}

TEST_CASE("slow link: only bytes from the leader postpone an election") {
  follower_of_one hears_other, is_heard;
  CHECK(seconds_in_role(hears_other, 2, progress_kind::arriving) == 1);
  CHECK(seconds_in_role(is_heard, 1, progress_kind::reported) == 1);
}

TEST_CASE("slow link: only the reports of a majority postpone the quorum check") {
  elected_leader receives;
  CHECK(seconds_in_role(receives, 1, progress_kind::arriving) == 1);
  core_fixture of_five(5);
  of_five.become_leader();
  CHECK(seconds_in_role(of_five, 1, progress_kind::reported) == 1);
}

TEST_CASE("slow link: a message that never ends does not keep a leader") {
  follower_of_one follower;
  const auto seconds = seconds_in_role(follower, 1, progress_kind::arriving);
  CHECK((seconds == 32 || seconds == 33));
  elected_leader leader;
  CHECK(seconds_in_role(leader, 1, progress_kind::reported) == 33);
}

TEST_CASE("slow link: a backlog keeps a leader for as long as its entries are acknowledged") {
  elected_leader node;
  for (std::uint64_t index = 2; index < 5; ++index) {
    node.propose("v");
    const auto sequence = node.progress_of(1).last_sequence.value;
    REQUIRE(seconds_in_role(node, 1, progress_kind::reported, 30s) == 30);
    node.receive(1, make_accepted(node->term().value, sequence, index));
  }
}

TEST_CASE("slow link: progress confirms no read and extends no lease") {
  elected_leader node;
  const auto lease = node->lease_until();
  CHECK(seconds_in_role(node, 1, progress_kind::reported, 3s) == 3);
  CHECK(node->lease_until() == lease);
  CHECK(node.step(raft::read_index{{1}}).ready_reads.empty());
  CHECK(seconds_in_role(node, 1, progress_kind::reported, 3s) == 3);
}

TEST_CASE("slow link: the wait for an entry that a new leader overwrites does not extend the timeouts") {
  core_fixture node(3, {.max_timeout_scale = 16});
  node.become_leader();
  node.propose("v");
  REQUIRE(seconds_in_role(node, 1, progress_kind::reported, 30s) == 30);
  node.receive(1, make_append(2, 1, {}, 2, entries_with_terms({1, 2})));
  REQUIRE(node->commit_index() == log_index{2});
  CHECK(node->response_timeout() == 1600ms);
}

TEST_SUITE_END();

} // namespace troupe::test::raft_slow_link_test
