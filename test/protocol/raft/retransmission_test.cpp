// On a reliable transport, a late response is no reason to send data again.

#include "test/support/lone_core.hpp"

using namespace troupe;
using namespace troupe::test;

namespace {

template <class Message>
Message await_message_to_first_follower(lone_core& leader) {
  do
    leader.time_out();
  while (leader.sent<Message>(1).empty());
  return leader.answer<Message>(1);
}

} // namespace

TEST_CASE("reliable transport: entries are resent only after a rejection") {
  lone_core leader(3, {.tells_all = true, .reliable_transport = true});
  leader.lead();
  leader.propose("a");
  const auto heartbeat = await_message_to_first_follower<append_request>(leader);
  REQUIRE(heartbeat.entries.empty());
  leader.hear(1, rejected_of(heartbeat.term.value, heartbeat.sequence.value, 0, 2));
  CHECK(leader.answer<append_request>(1).entries.size() == 1);
}

TEST_CASE("reliable transport: a snapshot chunk is resent only after a response shows its loss") {
  auto found = stored_of(1, nobody);
  found.snapshot = std::make_shared<raft::snapshot>(raft::snapshot{{4}, {1}, voters(3), "state"});
  lone_core leader(3, {.reliable_transport = true}, found);
  leader.campaign();
  leader.hear(1, vote_reply{{2}, true, {}});
  leader.hear(1, rejected_of(2, leader.answer<append_request>(1).sequence.value, 0, 1));
  const auto heartbeat = await_message_to_first_follower<snapshot_piece>(leader);
  CHECK(heartbeat.data.empty());
  CHECK_FALSE(heartbeat.done);
  leader.hear(1, snapshot_reply{{2}, heartbeat.sequence, 0, {}});
  CHECK(await_message_to_first_follower<snapshot_piece>(leader).data == "state");
}

TEST_CASE("reliable transport: the match index is checked before a snapshot can hide a rollback") {
  lone_core leader(3, {.tells_all = true, .reliable_transport = true});
  leader.lead();
  leader.propose("a");
  leader.accept({2});
  leader.step(raft::compact{{2}, "state", 0});
  const auto term = leader->term().value;
  const auto heartbeat = await_message_to_first_follower<append_request>(leader);
  leader.hear(1, rejected_of(term, heartbeat.sequence.value, 0, 1));
  REQUIRE(leader.answer<snapshot_piece>(1).data == "state");
  const auto probe = leader.answer<append_request>(1);

  lone_core intact(3, {}, stored_of(term, nobody, {term})), rolled_back(3);
  intact.hear(1, probe);
  CHECK(intact.answer<append_accepted>(1).match == log_index{1});
  rolled_back.hear(1, probe);
  CHECK(leader.hear(1, rolled_back.answer<append_rejected>(1)).lost_entries.has_value());
}
