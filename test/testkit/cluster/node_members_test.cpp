// Nodes join, replace each other and leave, without losing an acknowledged write.

#include "test/support/temp_directory.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/doctest_fixture.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::test::members_test {

using namespace std::chrono_literals;
using doctest::Contains;
using testkit::first_client;

namespace {

struct nodes : testkit::cluster_fixture<3> {
  using cluster_fixture::cluster_fixture;
  replica_id follower(int nth = 1) { return {static_cast<std::uint16_t>((elect().value + nth) % 3)}; }
  /// The first letters of the members' roles, in the order of their names.
  std::string roles(replica_id at) {
    std::string letters;
    for (const auto& [name, member] : status(at).members)
      letters += member.role == node_role::leaving ? '-' : to_string(member.role).front();
    return letters;
  }
  bool await_roles(replica_id at, const std::string& expected) {
    return run_until([&] { return status(at).phase == node_phase::ready && roles(at) == expected; },
                     now() + 60s);
  }
  doctest::String problem(replica_id id) { return status(id).problem.c_str(); }
  void replace_disk(replica_id id) {
    crash(id);
    wipe(id);
    start(id);
  }
  /// Starts over with empty disks, and runs until this long after the nodes may found their cluster.
  void found_again_for(duration length) {
    for (const auto id : ids()) { // nothing has been committed yet
      crash(id);
      wipe(id);
    }
    for (const auto id : ids()) {
      start(id);
      run_for(30ms);
    }
    run_for(1'900ms + length);
  }
  /// Submits a write every 10 ms.
  void begin_load(replica_id at, int writes) {
    for (int i = 0; i < writes; ++i)
      schedule_at(now() + i * 10ms, [this, at] { submit({"APPEND", "load", "x"}, first_client, at); });
  }
  /// The longest wait of a request, all of which must have succeeded.
  duration longest_wait() {
    duration longest{0};
    for (const auto& next : requests())
      longest = std::max(longest, next.replied_at ? *next.replied_at - next.sent_at : duration::max());
    return longest;
  }
};

/// Lets a test change one copy of the state behind the cluster's back.
void corrupt(state_machine& state, const std::string& value) {
  const request_id id;
  state.apply({"SET", "k", value}, {{}, {}, {}, id});
}

} // namespace

TEST_CASE("members: three grow to five under load, from the log or from a snapshot") {
  for (const std::size_t snapshot_after_bytes : {1'000, 1'000'000}) {
    nodes cluster({.router = {.snapshot_after_bytes = snapshot_after_bytes}});
    cluster.begin_load(cluster.follower(), 500);
    cluster.run_for(2s);
    const auto fourth = cluster.add_node();
    CHECK(cluster.await_roles(fourth, "vvvl"));
    cluster.run_for(1s);
    CHECK(cluster.roles(fourth) == "vvvl"); // a fourth vote would tolerate no further failure
    const auto fifth = cluster.add_node();
    CHECK(cluster.await_roles(fifth, "vvvvv"));
    cluster.run_for(3s);
    CHECK(cluster.longest_wait() < 50ms);
    CHECK(cluster.compare_states(fifth).all_agree());
    cluster.crash({0});
    cluster.crash({1});
    CHECK(cluster.get("load") == std::string(500, 'x'));
  }
}

TEST_CASE("members: one grows to three once it lists the others") {
  nodes cluster({.replicas = 1});
  cluster.put("k", "v");
  const auto second = cluster.add_node();
  cluster.add_node();
  cluster.run_for(10s);
  CHECK(cluster.status(second).phase == node_phase::joining);
  CHECK(cluster.problem(second) == Contains("Restart 0000 with a list that has 0001 too"));
  cluster.shut_down({0});
  cluster.start({0});
  CHECK(cluster.await_roles(second, "vvv"));
  cluster.crash({0});
  CHECK(cluster.get("k") == "v");
}

TEST_CASE_FIXTURE(nodes, "members: every disk can be replaced in turn, under a new id") {
  put("k", "v");
  for (const auto id : {elect(), follower(1), follower(2)}) {
    replace_disk(id);
    CHECK(run_until([&] { return status(id).phase == node_phase::ready; }, now() + 60s));
    CHECK(roles(id) == "vvv");
  }
  CHECK(members({0}).voters == std::vector<replica_id>{{3}, {4}, {5}});
  for (const auto id : ids())
    crash(id);
  start_all();
  CHECK(get("k") == "v");
}

TEST_CASE("members: any node removes any member, which stops and says so") {
  for (int caller = 0; caller < 3; ++caller)
    for (int removed = 0; removed < 3; ++removed) {
      CAPTURE(caller);
      CAPTURE(removed);
      nodes cluster;
      const auto at = cluster.follower(caller), member = cluster.follower(removed);
      const auto other = cluster.follower(removed + 1);
      cluster.begin_load(other, 200);
      cluster.run_for(100ms);
      CHECK(cluster.remove_member(at, member).outcome == outcome::ok);
      cluster.run_for(3s);
      CHECK(cluster.longest_wait() < 100ms);
      CHECK(cluster.roles(other) == "vv");
      CHECK(cluster.status(member).phase == node_phase::stopped);
      CHECK(cluster.problem(member) == Contains("has been removed"));
      CHECK(cluster.has_converged());
    }
}

TEST_CASE("members: a machine may be switched off as soon as its removal is ok, also the leader of two") {
  nodes cluster({.replicas = 2});
  const auto first = cluster.elect();
  const replica_id other{static_cast<std::uint16_t>(1 - first.value)};
  REQUIRE(cluster.remove_member(other, first).outcome == outcome::ok);
  cluster.crash(first);
  CHECK(cluster.put("k", "v"));
  CHECK(cluster.remove_member(other, other).value == "the last member cannot be removed");
  CHECK(cluster.remove_member(other, first).value.starts_with("no member is named"));
}

TEST_CASE_FIXTURE(nodes, "members: a removal that would lose the quorum is refused, and its advice works") {
  const auto first = elect(), down = follower(1), healthy = follower(2);
  crash(down);
  run_for(10ms);
  for (const auto member : {first, healthy}) {
    const auto refusal = remove_member(healthy, member);
    CHECK(refusal.outcome == outcome::no_effect);
    CHECK(refusal.value.c_str() == Contains(("cannot reach " + to_string(down)).c_str()));
  }
  CHECK(remove_member(healthy, down).outcome == outcome::ok);
  CHECK(remove_member(healthy, first).outcome == outcome::ok);
  CHECK(put("k", "v"));
}

TEST_CASE_FIXTURE(nodes, "members: a removed node votes on if another has failed unnoticed") {
  const auto first = elect(), cut_off = follower(1), removed = follower(2);
  isolate({cut_off});
  CHECK(remove_member(first, removed).outcome == outcome::unknown);
  CHECK(problem(removed) == Contains("stops once the quorum no longer needs it"));
  CHECK(status(first).members.at(to_string(removed)).role == node_role::leaving);
  CHECK(request(submit({"SET", "k", "v"}, first_client, removed)).mid != "");
  run_for(1s);
  CHECK(longest_wait() < 50ms);
  heal();
  CHECK(await_roles(first, "vv"));
}

TEST_CASE("members: a delayed removal does not hit the successor") {
  nodes cluster({.replicas = 5});
  const auto first = cluster.elect();
  const replica_id caller{static_cast<std::uint16_t>((first.value + 1) % 5)};
  const replica_id member{static_cast<std::uint16_t>((first.value + 2) % 5)};
  cluster.isolate({caller});
  CHECK(cluster.remove_member(caller, member).outcome == outcome::unknown);
  cluster.replace_disk(member);
  CHECK(cluster.await_roles(member, "vvvvv"));
  cluster.heal();
  cluster.run_for(10s);
  CHECK(cluster.roles(first) == "vvvvv");
}

TEST_CASE_FIXTURE(nodes, "members: removed founders that start empty join the cluster that has moved on") {
  add_node();
  const auto late = add_node();
  REQUIRE(await_roles(late, "vvvvv"));
  const std::vector<replica_id> founders{{0}, {1}, {2}};
  for (const auto id : founders)
    REQUIRE(remove_member(late, id).outcome == outcome::ok);
  run_for(10s);
  for (const auto id : founders) {
    testkit::nodes_of(*this).list_only_founders(id);
    replace_disk(id);
  }
  CHECK(await_roles(late, "vvvvv"));
}

TEST_CASE_FIXTURE(nodes, "members: a removed node that returns disturbs nothing, and can join again") {
  const auto first = elect(), removed = follower();
  const auto first_term = term(first);
  crash(removed);
  CHECK(remove_member(first, removed).outcome == outcome::ok);
  start(removed);
  run_for(5s);
  CHECK(problem(removed) == Contains("To join again, start it with an empty directory"));
  replace_disk(removed);
  CHECK(await_roles(removed, "vvv"));
  CHECK(term(first) == first_term);
}

TEST_CASE_FIXTURE(nodes, "members: a removed node that knows no current member stops when one refuses it") {
  const auto removed = follower();
  const std::vector others{elect(), follower(2)};
  crash(removed);
  REQUIRE(remove_member(others[0], removed).outcome == outcome::ok);
  const auto late = add_node();
  add_node();
  run_for(10s);
  for (const auto id : others) {
    REQUIRE(remove_member(late, id).outcome == outcome::ok);
    run_for(5s);
  }
  testkit::nodes_of(*this).list_only_founders(removed);
  start(removed);
  run_for(5s);
  CHECK(problem(removed) == Contains("has been removed"));
}

TEST_CASE_FIXTURE(nodes, "members: a namesake waits while the member runs, and one of two takes its place") {
  const auto first = elect(), original = follower();
  const auto second = add_node(original), third = add_node(original);
  network().cut(first, original); // the other follower still hears it
  run_for(30s);
  CHECK(problem(second) == Contains("is running at"));
  heal();
  run_for(5s);
  crash(original);
  run_for(3s); // a restart may take this long
  CHECK(!running(second));
  CHECK(!running(third));
  run_for(30s);
  REQUIRE(running(second) != running(third));
  CHECK(members(first).voters.back() == replica_id{3});
  CHECK(problem(running(second) ? third : second) == Contains("is running at"));
  start(original);
  run_for(5s);
  CHECK(problem(original) == Contains("or replaced"));
  CHECK(roles(first) == "vvv");
}

TEST_CASE_FIXTURE(nodes, "members: a node that the leader cannot connect to replaces nobody") {
  const auto first = elect(), original = follower();
  crash(original);
  const auto successor = add_node(original);
  network().cut_one_way(first, successor);
  run_for(30s);
  CHECK(members(first).voters == std::vector<replica_id>{{0}, {1}, {2}});
  heal();
  CHECK(await_roles(successor, "vvv"));
}

TEST_CASE_FIXTURE(nodes, "members: a wiped disk beside a stale node waits for the node with the write") {
  const auto first = elect(), stale = follower(1), wiped = follower(2);
  crash(stale);
  REQUIRE(put("k", "acknowledged"));
  crash(first);
  replace_disk(wiped);
  start(stale);
  CHECK(elect() == no_replica);
  CHECK(problem(wiped) == Contains("A majority of its voters must run with their data"));
  CHECK(problem(stale) == Contains("runs without its data"));
  start(first);
  CHECK(await_roles(wiped, "vvv"));
  CHECK(get("k") == "acknowledged");
}

TEST_CASE("members: after the loss of two disks of three, the third directory has the state") {
  nodes cluster({.router = {.snapshot_after_bytes = 1'000}});
  const auto survivor = cluster.elect(), one = cluster.follower(1), two = cluster.follower(2);
  for (int i = 0; i < 100; ++i)
    cluster.execute({"APPEND", "k", "x"});
  cluster.crash(survivor); // it has not stored that the last write is committed
  cluster.replace_disk(one);
  cluster.replace_disk(two);
  CHECK(cluster.load_directory(survivor).state->read({"GET", "k"}, {}) == std::string(100, 'x'));
  cluster.run_for(30s);
  cluster.start(survivor);
  CHECK(cluster.elect() == no_replica);
  CHECK(cluster.problem(one) == Contains("load_directory"));
}

TEST_CASE_FIXTURE(nodes, "members: wiped founders found no cluster beside a member that they do not list") {
  add_node();
  const auto late = add_node();
  REQUIRE(await_roles(late, "vvvvv"));
  for (const auto id : ids())
    if (id != late)
      crash(id);
  run_for(10s); // it now dials only once per second
  for (const replica_id id : {replica_id{0}, {1}, {2}}) {
    wipe(id);
    testkit::nodes_of(*this).list_only_founders(id);
    start(id);
  }
  run_for(30s);
  CHECK(status({0}).phase == node_phase::joining);
}

TEST_CASE_FIXTURE(nodes, "members: a follower on an older copy stops for good, and its advice works") {
  const auto victim = follower();
  const auto old = copy_disk(victim);
  put("k", "v");
  run_for(1s);
  crash(victim);
  restore_disk(victim, old);
  start(victim);
  run_for(5s);
  CHECK(problem(victim) == Contains("start the node with an empty one"));
  start(victim);
  CHECK(!running(victim));
  replace_disk(victim);
  CHECK(await_roles(victim, "vvv"));
}

TEST_CASE("members: a disk that is lost at any step of the founding ends in one cluster") {
  std::size_t joins = 0, foundings = 0;
  for (int step = 0; step < 60; ++step) {
    CAPTURE(step);
    nodes cluster({.seed = static_cast<std::uint64_t>(step) + 1, .network = {.delay = 10ms}});
    cluster.found_again_for(step * 10ms);
    const replica_id victim{static_cast<std::uint16_t>(step % 3)};
    cluster.replace_disk(victim);
    CHECK(cluster.await_roles(victim, "vvv"));
    ++(cluster.members(victim).voters.back() == replica_id{3} ? joins : foundings);
  }
  CHECK(joins >= 10);
  CHECK(foundings >= 10);
}

TEST_CASE("members: a node that is killed at any step of the founding remains a founder") {
  for (int step = 0; step < 180; ++step) {
    CAPTURE(step);
    nodes cluster({.network = {.delay = 10ms}});
    cluster.found_again_for(step / 3 * 7ms);
    const replica_id victim{static_cast<std::uint16_t>(step % 3)};
    cluster.crash(victim);
    cluster.run_for(1s);
    cluster.start(victim);
    REQUIRE(cluster.await_roles(victim, "vvv"));
    CHECK(cluster.members(victim).voters == cluster.ids());
  }
}

TEST_CASE("members: a power loss of any node at any step of a replacement or a removal loses nothing") {
  for (const bool is_removal : {false, true})
    for (int position = 0; position < 3; ++position) {
      std::size_t operations = 1;
      for (bool has_crashed = true; has_crashed; ++operations) {
        INFO(is_removal, " ", position, " ", operations);
        nodes cluster({.seed = operations});
        const auto subject = cluster.follower(operations % 2 == 0 ? 0 : 1),
                   victim = cluster.follower(position);
        const auto caller = cluster.follower(2);
        cluster.put("k", "v");
        if (!is_removal) {
          cluster.crash(subject);
          cluster.wipe(subject);
        }
        cluster.crash_in_write(victim, operations);
        is_removal ? void(testkit::nodes_of(cluster).begin_removal(caller, subject)) : cluster.start(subject);
        cluster.run_for(5s);
        has_crashed =
            !cluster.running(victim) && !cluster.status(victim).problem.starts_with("this node has been");
        cluster.clear_disk_faults(victim);
        cluster.start_all();
        if (is_removal && cluster.elect() != no_replica)
          cluster.remove_member(caller, subject); // the first attempt may have been lost with its caller
        CHECK(cluster.await_roles(caller, is_removal ? "vv" : "vvv"));
        CHECK(cluster.get("k") == "v");
      }
      CHECK(operations > 3);
    }
}

TEST_CASE_FIXTURE(nodes, "members: compare_states names those that differ, and those that do not answer") {
  const auto first = elect(), odd = follower(1), other = follower(2);
  put("k", "v");
  CHECK(compare_states(odd).all_agree());
  corrupt(state(odd), "odd");
  auto result = compare_states(other);
  CHECK(result.differing == std::vector{to_string(odd)});
  CHECK(result.index == commit_index(first).value);
  crash(other);
  result = compare_states(odd);
  CHECK(result.differing.size() == 2); // neither has a majority
  CHECK(result.unanswered == std::vector{to_string(other)});
  corrupt(state(odd), "v");
  crash(first);
  result = compare_states(odd);
  CHECK(result.problem.starts_with("timed out"));
  CHECK(result.unanswered.size() == 3);
}

TEST_CASE_FIXTURE(nodes, "members: a hash that a broken connection has lost is sent again") {
  const auto caller = follower(1), other = follower(2);
  network().cut(caller, other);
  reset_connections(other);
  schedule_at(now() + 2s, [this] { heal(); });
  CHECK(compare_states(caller).all_agree());
}

TEST_CASE_FIXTURE(nodes, "members: no command of the application changes them") {
  const auto first = elect();
  for (const auto name : {troupe::remove_member::type_name, troupe::compare_states::type_name})
    CHECK(execute({name, to_string(first), "0000", "0001", "0002"}).value().starts_with("error"));
  CHECK(roles(first) == "vvv");
}

TEST_CASE("members: a trace has the fields of a removal and of its result") {
  const temp_directory folder;
  const auto file = folder / "trace.jsonl";
  {
    testkit::test_cluster cluster({.replicas = 3, .trace_file = file});
    CHECK(cluster.remove_member({0}, {2}).outcome == outcome::ok);
  }
  const auto trace = file_contents(file);
  CHECK(trace.find(R"("admin":{"type":"remove_member","name":"0002","last_id":"0002","reachable":["000)") !=
        trace.npos);
  CHECK(trace.find(R"("result":{"type":"member_removed","id":"0002"})") != trace.npos);
}

TEST_CASE("members: random faults add, replace and remove nodes") {
  std::map<std::string, int> counts;
  for (std::uint64_t seed = 1; seed <= 80; ++seed) {
    const auto count = [&](instant, const std::string& line) {
      for (const auto* const event :
           {"joined the cluster", "has been removed or replaced", "add a node", "replace the disk"})
        counts[event] += line.find(event) != line.npos ? 1 : 0;
    };
    const auto result = testkit::chaos::run_schedule(testkit::chaos::generate_node_schedule(seed), count);
    CHECK(result.violations == std::vector<std::string>());
  }
  for (const auto& [event, count] : counts)
    CHECK_MESSAGE(count >= 3, event);
}

TEST_CASE_FIXTURE(testkit::cluster_fixture<3>,
                  "node members: an isolated node stays cut off from later ones") {
  const replica_id isolated{2};
  REQUIRE(put("k", "old"));
  isolate({isolated});
  const auto added = add_node();
  CHECK(network().is_cut(added, isolated));
  CHECK(network().is_cut(isolated, added));
  REQUIRE(run_until([&] { return status(added).phase == node_phase::ready; }, now() + 30s));
  heal();
  CHECK_FALSE(network().is_cut(added, isolated));
  CHECK_FALSE(network().is_cut(add_node(), isolated));
}

TEST_CASE("node members: the lasting faults of a chaos run cover a node that is added meanwhile") {
  using namespace testkit::chaos;
  node_fault_kind lasting = partition_fault{};
  SUBCASE("a partition") {}
  SUBCASE("a cut in one direction") { lasting = one_way_fault{}; }
  SUBCASE("the loss of what one node sends") { lasting = loss_fault{link_scope::from_target, {1.0}}; }
  node_schedule plan{.seed = 1, .fault_phase = 20s};
  plan.faults = {{.number = 0, .at = 2s, .length = 15s, .targets = {replica_id{2}}, .kind = lasting},
                 {.number = 1, .at = 5s, .targets = {replica_id{0}}, .kind = node_membership_fault{}}};
  std::map<bool, int> sent; // by whether the fault had ended
  const auto result = run_schedule(plan, [&](instant at, const std::string& line) {
    sent[at >= actors::virtual_epoch + 17s] += line.starts_with("0002 -> 0003 sent") ? 1 : 0;
  });
  CHECK(result.violations == std::vector<std::string>{});
  CHECK(sent[false] == 0);
  CHECK(sent[true] > 0);
}

} // namespace troupe::test::members_test
