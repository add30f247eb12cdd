// Joining, replacing and removing members.

#include "protocol/raft/membership_planner.hpp"
#include "server/cluster/cluster_state.hpp"
#include "server/cluster/progress_watch.hpp"

#include "test/support/core_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::members_test {

namespace {

cluster::admin_result administer(cluster::cluster_state& state, const cluster::operation& op) {
  return state.apply({{"s", 0}, 0, op}).value();
}

/// The request that a member with this state would propose.
cluster::add_member join_request(const cluster::cluster_state& state, const std::string& name,
                                 std::uint32_t version = 1) {
  const auto* const namesake = state.find(name);
  return {name, "10.0.0.2:16379", version, state.last_id(), 7, namesake ? namesake->session : ""};
}

std::vector<replica_id> ids(std::initializer_list<std::uint16_t> list) {
  std::vector<replica_id> all;
  for (const auto id : list)
    all.push_back({id});
  return all;
}

/// Replica 0 as the leader of a configuration whose members are all up to date.
class planner_fixture {
 public:
  explicit planner_fixture(raft::configuration config) : core({std::move(config)}, {}) {
    core.campaign();
    for (const auto id : core->active_configuration().voters)
      if (id != core->self())
        core.receive(id.value, vote_reply{core->term(), true, {}});
    acknowledge();
  }
  /// All followers not in `except` acknowledge their in-flight appends.
  void acknowledge(std::initializer_list<std::size_t> except = {}) {
    for (int round = 0; round < 3; ++round) {
      std::vector<std::size_t> responding;
      for (const auto& peer : core->as_leader()->followers)
        if (std::find(except.begin(), except.end(), peer.id.value) == except.end() && !peer.inflights.empty())
          responding.push_back(peer.id.value);
      if (!responding.empty())
        core.accept(responding);
    }
  }
  /// The planner's next step towards the desired members, if any.
  std::optional<raft::input> next(std::initializer_list<std::uint16_t> desired) {
    return raft::next_membership_change(ids(desired), *core, core.now());
  }
  /// The next configuration; empty if the next step is not a configuration change.
  raft::configuration change(std::initializer_list<std::uint16_t> desired) {
    const auto step = next(desired);
    const auto* const change = step ? std::get_if<raft::reconfigure>(&*step) : nullptr;
    return change ? change->configuration : raft::configuration{};
  }

  core_fixture core;
};

} // namespace

TEST_CASE("members: ids are never reused, and joining replaces a member of the same name") {
  cluster::cluster_state state(ids({1}));
  const auto join = [&] { return administer(state, join_request(state, "beta")).reply; };
  CHECK(join() == ":2\r\n");
  CHECK(join() == ":3\r\n"); // with an empty disk
  CHECK(state.was_removed({2}));
  CHECK_FALSE(state.was_removed({4})); // not assigned yet
  CHECK(administer(state, cluster::remove_member{"beta"}).reply == "+OK\r\n");
  CHECK(administer(state, cluster::remove_member{"beta"}).reply.starts_with("-ERR no such member"));
  CHECK(join() == ":4\r\n");
}

TEST_CASE("members: a duplicate join does not replace the new member") {
  cluster::cluster_state state(ids({1}));
  const auto join = join_request(state, "beta");
  CHECK(administer(state, join).reply == ":2\r\n");
  CHECK(administer(state, join).reply.starts_with("-TRYAGAIN"));
  CHECK(state.find("beta")->id == replica_id{2});
}

TEST_CASE("members: a delayed join does not replace a member that has restarted since") {
  cluster::cluster_state state(ids({1, 2}));
  state.apply({{"first", 0}, 0, cluster::open_session{{2}, "beta", "", 1}});
  const auto delayed = join_request(state, "beta");
  state.apply({{"second", 0}, 0, cluster::open_session{{2}, "beta", "first", 1}});
  administer(state, delayed);
  CHECK(state.find("beta")->id == replica_id{2});
  administer(state, join_request(state, "beta"));
  CHECK(state.find("beta")->id == replica_id{3});
}

TEST_CASE("members: a node cannot take the name of another") {
  constexpr auto version = cluster::latest_cluster_version;
  cluster::cluster_state state(ids({1, 2}));
  state.apply({{"first", 0}, 0, cluster::open_session{{1}, "alpha", "", version}});
  state.apply({{"second", 0}, 0, cluster::open_session{{2}, "beta", "", version}});
  state.apply({{"third", 0}, 0, cluster::open_session{{2}, "alpha", "second", version}});
  CHECK(state.find_by_session("third")->name == "beta");
}

TEST_CASE("members: the cluster version rises once all support it, and older nodes cannot join") {
  constexpr auto current = cluster::latest_cluster_version, next = current + 1;
  cluster::cluster_state state(ids({1, 2}));
  const auto open = [&](replica_id id, std::uint32_t version) {
    administer(state, cluster::open_session{id, to_string(id), "", version});
  };
  CHECK(state.version() == 1);
  open({1}, next);
  CHECK(state.version() == 1);
  open({2}, current);
  CHECK(state.version() == current);
  const auto join = [&](std::uint32_t version) {
    return administer(state, join_request(state, "c", version)).reply;
  };
  CHECK(join(current - 1).starts_with("-ERR this troupe-server is older"));
  CHECK(join(next) == ":3\r\n");
  CHECK(state.version() == current);
  administer(state, cluster::remove_member{"0002"});
  CHECK(state.version() == next);
  CHECK(state.all_members_run(next));
  CHECK(administer(state, cluster::request_checksum{}).is_checksum_requested);
  CHECK(administer(state, cluster::request_transfer{"c"}).transferee == replica_id{3});
}

TEST_CASE("members: the last member cannot be removed") {
  cluster::cluster_state state(ids({1}));
  CHECK(administer(state, cluster::remove_member{""}).reply.starts_with("-ERR the last"));
}

TEST_CASE("members: a new node starts as a learner and is promoted only towards an odd voter count") {
  planner_fixture one({ids({0}), {}});
  CHECK(one.change({0, 1}) == raft::configuration{ids({0}), ids({1})});
  planner_fixture two({ids({0}), ids({1})});
  CHECK_FALSE(two.next({0, 1}));
  planner_fixture three({ids({0}), ids({1, 2})});
  CHECK(three.change({0, 1, 2}) == raft::configuration{ids({0, 1}), ids({2})});
  planner_fixture four({ids({0, 1}), ids({2})});
  CHECK(four.change({0, 1, 2}) == raft::configuration{ids({0, 1, 2}), {}});
}

TEST_CASE("members: a lagging learner is not promoted") {
  planner_fixture leader({ids({0, 1}), ids({2})});
  for (int n = 0; n < 2'000; ++n)
    leader.core.propose("x");
  leader.acknowledge({2});
  CHECK_FALSE(leader.next({0, 1, 2}));
}

TEST_CASE("members: a removal keeps a quorum reachable") {
  planner_fixture leader({ids({0, 1, 2}), {}});
  CHECK(leader.change({0, 1}) == raft::configuration{ids({0, 1}), {}});
  leader.core.advance(1s);
  leader.core.propose("x");
  leader.acknowledge({2});
  leader.core.advance(1s); // replica 2 is now unreachable
  leader.core.propose("y");
  leader.acknowledge({2});
  CHECK(leader.change({0, 1}) == raft::configuration{ids({0, 1}), {}});
  CHECK_FALSE(leader.next({0, 2})); // the new quorum would need replica 2
}

TEST_CASE("members: a leader transfers leadership before its own removal") {
  planner_fixture leader({ids({0, 1, 2}), {}});
  const auto step = leader.next({1, 2});
  REQUIRE(step);
  CHECK(std::holds_alternative<raft::transfer_leadership>(*step));
}

TEST_CASE("members: a leader that leaves hands over only to a voter that stays") {
  planner_fixture leader({ids({0, 1, 2}), {}});
  const auto step = leader.next({2});
  REQUIRE(step);
  CHECK(std::get<raft::transfer_leadership>(*step).to == replica_id{2});
}

TEST_CASE("members: a learner is promoted if the last voter is to leave") {
  planner_fixture leader({ids({0}), ids({1})});
  CHECK(leader.change({1}) == raft::configuration{ids({0, 1}), {}});
}

TEST_CASE("data loss: a member is replaced once, despite duplicated or delayed requests") {
  cluster::cluster_state state(ids({1, 2, 3}));
  CHECK(administer(state, cluster::replace_member{{2}, "host:1"}).replaced == replica_id{2});
  CHECK(administer(state, cluster::replace_member{{2}, "host:2"}).replaced == no_replica);
  CHECK(state.was_removed({2}));
  const auto* const replacement = state.find_replacement({2});
  REQUIRE(replacement != nullptr);
  CHECK(replacement->address == "host:2");
  administer(state, cluster::open_session{{4}, "beta", replacement->session, 1});
  CHECK(state.find_replacement({2}) == nullptr); // an id in use is not handed out again
  CHECK(administer(state, cluster::replace_member{{2}, "host:1"}).reply.starts_with("-ERR"));
  CHECK(state.last_id() == replica_id{4});
  CHECK(state.members().size() == 3);
}

TEST_CASE("data loss: only the rejection of an append sent after the acknowledgement proves a loss") {
  core_fixture leader(2);
  leader.become_leader();
  leader.propose("a");
  leader.propose("b");
  const auto term = leader->term().value;
  const auto overtaking = leader.only_sent<append_request>(1).sequence.value;
  leader.receive(1, make_accepted(term, overtaking - 1, 2));
  CHECK_FALSE(leader.receive(1, make_rejected(term, overtaking, 0, 2)).lost_entries.has_value());
  leader.accept({1});
  do
    leader.time_out();
  while (leader.sent<append_request>(1).empty());
  const auto heartbeat = leader.only_sent<append_request>(1).sequence.value;
  CHECK_FALSE(leader.receive(1, make_rejected(term, overtaking, 0, 2)).lost_entries.has_value());
  CHECK_FALSE(leader.receive(1, make_rejected(term - 1, heartbeat, 0, 2)).lost_entries.has_value());
  const auto lost = leader.receive(1, make_rejected(term, heartbeat, 0, 2)).lost_entries;
  REQUIRE(lost.has_value());
  CHECK(lost->match == log_index{3});
}

TEST_CASE("a member is stalled only while it lags and makes no progress") {
  cluster::progress_watch idle, slow, stuck;
  for (std::uint64_t second = 0; second <= cluster::progress_watch::max_stuck_intervals; ++second) {
    CHECK_FALSE(stuck.is_stalled());
    idle.observe({100}, {100});
    slow.observe({second}, {100});
    stuck.observe({7}, {100});
  }
  CHECK_FALSE(idle.is_stalled());
  CHECK_FALSE(slow.is_stalled());
  CHECK(stuck.is_stalled());
  stuck.observe({8}, {100});
  CHECK_FALSE(stuck.is_stalled());
}

} // namespace troupe::test::members_test
