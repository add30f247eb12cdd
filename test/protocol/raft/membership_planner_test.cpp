#include "protocol/raft/membership_planner.hpp"

#include "test/support/core_fixture.hpp"

namespace troupe::test::membership_planner_test {

TEST_CASE("a voter is removed only if a quorum of the others responds") {
  core_fixture node;
  node.become_leader();
  const auto plan_at = [&](instant time) {
    return raft::next_membership_change(voters(2).voters, *node, time);
  };
  CHECK(plan_at(node.now()));
  CHECK_FALSE(plan_at(node.now() + node->response_timeout()));
}

TEST_CASE("a leader that leaves hands over to a voter that stays") {
  core_fixture node;
  node.become_leader();
  const auto change = raft::next_membership_change({id_of(2)}, *node, node.now());
  CHECK(std::get<raft::transfer_leadership>(change.value()).to == id_of(2));
}

TEST_CASE("the transferee is the responsive voter with the longest log") {
  core_fixture node(3, server_like_options());
  node.become_leader();
  for (const std::size_t ahead : {1U, 2U}) {
    node.propose("a");
    node.accept({ahead});
    CHECK(raft::pick_transferee(*node, node.now()) == id_of(ahead));
  }
  CHECK(raft::pick_transferee(*node, node.now() + node->response_timeout()) == no_replica);
}

TEST_CASE("a learner is promoted only when it has caught up") {
  core_fixture node({voters(2).voters, {id_of(2)}}, server_like_options());
  node.become_leader();
  node.accept({2});
  const auto plan = [&] { return raft::next_membership_change(voters(3).voters, *node, node.now()); };
  CHECK(plan());
  for (int i = 0; i < 1'001; ++i) {
    node.propose("a");
    node.accept({1});
  }
  CHECK_FALSE(plan());
}

} // namespace troupe::test::membership_planner_test
