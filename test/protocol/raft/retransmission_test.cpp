// On a reliable transport, a late response does not trigger retransmission.

#include "test/support/core_fixture.hpp"

namespace troupe::test::retransmission_test {

namespace {

template <class Message>
Message await_message_to_first_follower(core_fixture& leader) {
  do
    leader.time_out();
  while (leader.sent<Message>(1).empty());
  return leader.only_sent<Message>(1);
}

} // namespace

TEST_CASE("reliable transport: entries are resent only after a rejection") {
  core_fixture leader(3, {.replication = raft::replication_mode::all_followers, .reliable_transport = true});
  leader.become_leader();
  leader.propose("a");
  const auto heartbeat = await_message_to_first_follower<append_request>(leader);
  REQUIRE(heartbeat.entries.empty());
  leader.receive(1, make_rejected(heartbeat.term.value, heartbeat.sequence.value, 0, 2));
  CHECK(leader.only_sent<append_request>(1).entries.size() == 1);
}

TEST_CASE("reliable transport: a snapshot chunk is resent only after a response shows its loss") {
  auto recovered = make_stored_state(1, no_replica);
  recovered.snapshot = std::make_shared<raft::snapshot>(
      raft::snapshot{{4}, {1}, voters(3), raft::make_snapshot_data("state")});
  core_fixture leader(3, {.reliable_transport = true}, recovered);
  leader.campaign();
  leader.receive(1, vote_reply{{2}, true, {}});
  leader.receive(1, make_rejected(2, leader.only_sent<append_request>(1).sequence.value, 0, 1));
  const auto heartbeat = await_message_to_first_follower<snapshot_chunk>(leader);
  CHECK(heartbeat.data.empty());
  CHECK_FALSE(heartbeat.done);
  leader.receive(1, snapshot_reply{{2}, heartbeat.sequence, 0, {}});
  CHECK(leader.only_sent<snapshot_chunk>(1).data == "state");
}

TEST_CASE("reliable transport: the match index is checked before a snapshot can hide a rollback") {
  core_fixture leader(3, {.replication = raft::replication_mode::all_followers, .reliable_transport = true});
  leader.become_leader();
  leader.propose("a");
  leader.accept({2});
  leader.step(raft::compact{{2}, raft::make_snapshot_data("state"), 0});
  const auto term = leader->term().value;
  const auto heartbeat = await_message_to_first_follower<append_request>(leader);
  leader.receive(1, make_rejected(term, heartbeat.sequence.value, 0, 1));
  REQUIRE(leader.only_sent<snapshot_chunk>(1).data == "state");
  const auto probe = leader.only_sent<append_request>(1);

  core_fixture intact(3, {}, make_stored_state(term, no_replica, {term})), rolled_back(3);
  intact.receive(1, probe);
  CHECK(intact.only_sent<append_accepted>(1).match == log_index{1});
  rolled_back.receive(1, probe);
  CHECK(leader.receive(1, rolled_back.only_sent<append_rejected>(1)).lost_entries.has_value());
}

} // namespace troupe::test::retransmission_test
