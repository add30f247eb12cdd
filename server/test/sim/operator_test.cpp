// Removals and forced recovery at the worst moment.

#include "server/recovery/replayed_state.hpp"
#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::operator_test {

using namespace std::chrono_literals;
using recovery::if_incomplete;

namespace {

struct operated_cluster : server_fixture {
  operated_cluster() {
    REQUIRE(put("k", "v"));
    run_for(2s);
  }
  std::string removal(replica_id node) const { return "TROUPE REMOVE " + name_of(node); }
  void replace_disk(replica_id node) {
    crash(node);
    wipe(node);
    start(node);
  }
};

} // namespace

TEST_CASE_FIXTURE(operated_cluster, "REMOVE is refused for a voter that the majority needs") {
  SUBCASE("another one is down") { crash(node_c); }
  SUBCASE("another one is paused") { pause(node_c); }
  run_for(5s);
  const auto reply = call(node_a, removal(node_b));
  CHECK(reply.starts_with("-ERR cannot remove server-1"));
  CHECK(reply.ends_with("server-2\r\n"));
  CHECK(call(node_a, removal(node_c)) == "+OK\r\n");
  CHECK(call(node_b, "GET k") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(operated_cluster,
                  "the only nodes with the data stay until another has it, if both are removed") {
  transfer_leadership(elect(), node_a);
  run_for(1s);
  power_off(node_c); // the others have not noticed yet
  submit(node_a, removal(node_b));
  submit(node_a, removal(node_a));
  run_for(10s);
  REQUIRE(state(node_a).cluster().members().size() == 1);
  CHECK_FALSE((was_removed(node_a) || was_removed(node_b)));
  SUBCASE("it comes back") { start(node_c); }
  SUBCASE("it has lost its disk") { replace_disk(node_c); }
  REQUIRE(run_until([&] { return was_removed(node_a) && was_removed(node_b); }, now() + 60s));
  CHECK(call(node_c, "GET k") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(operated_cluster, "a removal does not rely on a voter that has just lost its disk") {
  transfer_leadership(elect(), node_a);
  run_for(1s);
  power_off(node_c);
  CHECK(call(node_a, removal(node_b)).starts_with("-ERR The node is no longer a member"));
  REQUIRE(state(node_a).cluster().members().size() == 2);
  CHECK(call(node_a, "SET k w") == "+OK\r\n");
  replace_disk(node_c);
  REQUIRE(run_until([&] { return was_removed(node_b); }, now() + 60s));
  CHECK(call(node_c, "GET k") == "$1\r\nw\r\n");
}

TEST_CASE("an empty node does not replace its namesake through a member that cannot hear that one") {
  server_fixture cluster({.replicas = 5});
  const replica_id namesake = node_b, newcomer{4};
  cluster.transfer_leadership(cluster.elect(), node_a);
  cluster.crash(newcomer);
  cluster.network().cut({namesake}, {node_c});
  cluster.run_for(5s);
  const auto member_id = [&] { return cluster.state(node_a).cluster().find(cluster.name_of(namesake))->id; };
  const auto original = member_id();
  cluster.wipe(newcomer);
  cluster.set_name(newcomer, cluster.name_of(namesake));
  cluster.start(newcomer);
  cluster.run_for(10s);
  CHECK(member_id() == original);
}

TEST_CASE_FIXTURE(operated_cluster, "forced recovery prefers a later term to a deposed leader's longer log") {
  const auto deposed = elect(), survivor = follower();
  isolate({deposed});
  for (int n = 0; n < 20; ++n, run_for(5ms))
    submit(deposed, "INCR unacknowledged");
  run_for(5s);
  REQUIRE(call(survivor, "SET acknowledged 1") == "+OK\r\n");
  run_for(100ms);
  auto old_files = copy_disk(deposed)->copy(), new_files = copy_disk(survivor)->copy();
  const auto longer = recovery::read_log(old_files, if_incomplete::refuse);
  const auto later = recovery::read_log(new_files, if_incomplete::refuse);
  REQUIRE(longer.end().index > later.end().index);
  CHECK(recovery::is_more_recent(later, longer));
  CHECK(recovery::replayed_state(later, if_incomplete::refuse).take_backup().header.keys == 2);
}

TEST_CASE_FIXTURE(operated_cluster, "the directory of a node that has joined but has no data is no backup") {
  const auto node = follower();
  replace_disk(node);
  REQUIRE(run_until([&] { return running(node); }, now() + 10s));
  auto files = copy_disk(node)->copy();
  for (const auto policy : {if_incomplete::refuse, if_incomplete::salvage})
    CHECK_THROWS_WITH(recovery::replayed_state(recovery::read_log(files, policy), policy),
                      doctest::Contains("has received no data yet"));
}

} // namespace troupe::test::operator_test
