// The members compare their replies, and change their version. test/node/upgrade_test.cpp has real nodes.

#include "test/testkit/cluster/node_queues.hpp"

namespace troupe::test::node_replies_test {

using namespace node_queues;

TEST_CASE("replies: a changed apply stops every node that replays, and the old program has all jobs") {
  for (const std::size_t count : {1U, 3U, 5U})
    for (const duration age : {1ms, 3'000ms}) // without a record, and with one
      for (const duration gap : {-1ms, 0ms, 30ms, 400ms}) {
        CAPTURE(count);
        CAPTURE(age.count());
        CAPTURE(gap.count());
        queues cluster(count);
        REQUIRE(cluster.execute({"PUSH", "job"}) == "1");
        cluster.run_for(500ms);
        REQUIRE(cluster.execute({"PUSH", ""}) == "2");
        cluster.run_for(age);
        if (gap < 0ms)
          cluster.run_all(mistaken, 2);
        for (const auto id : gap < 0ms ? std::vector<replica_id>() : cluster.ids()) {
          cluster.run(id, mistaken, 2);
          cluster.run_for(gap);
        }
        cluster.check_refused(cluster.ids());
        cluster.run_all(mistaken, 2);
        cluster.check_refused(cluster.ids());
        cluster.run_all(original);
        cluster.check_jobs("2");
      }
}

TEST_CASE("replies: a wrong replay takes no snapshot, also after a crash") {
  queues cluster;
  const auto wrong = cluster.follower();
  cluster.execute({"PUSH", ""});
  cluster.run_for(2s);
  cluster.crash(wrong);
  cluster.set_call_times(wrong, {.apply = 1s});
  cluster.run(wrong, mistaken);
  CHECK(cluster.snapshot(wrong).outcome != outcome::ok);
  CHECK(cluster.has_stopped(wrong));
  cluster.run(wrong, original);
  cluster.check_jobs("1");
}

TEST_CASE_FIXTURE(queues, "replies: a changed apply stops a node that joins, or that has crashed") {
  const auto wrong = follower();
  execute({"PUSH", ""});
  crash(wrong);
  SUBCASE("with its directory") {}
  SUBCASE("with an empty one") { wipe(wrong); }
  run(wrong, mistaken);
  check_refused({wrong});
  run(wrong, original);
  check_jobs("1");
}

TEST_CASE("replies: one wrong member stops within three seconds, even the leader, and the others go on") {
  for (const std::size_t count : {3U, 5U})
    for (const bool leads : {false, true}) {
      queues cluster(count);
      const auto wrong = cluster.follower();
      cluster.run(wrong, mistaken);
      cluster.run_for(1s);
      if (leads)
        REQUIRE(cluster.transfer_leadership(wrong, to_string(wrong)).outcome == outcome::ok);
      cluster.execute({"PUSH", "job"});
      cluster.run_for(300ms);
      cluster.execute({"PUSH", ""});
      cluster.run_for(3s);
      for (const auto id : cluster.ids())
        CHECK((id == wrong ? cluster.has_stopped(id) : cluster.execute_at(id, {"COUNT"}) == "2"));
    }
}

TEST_CASE_FIXTURE(queues, "replies: a majority's record overrides the hash that a wrong node has stored") {
  const auto wrong = follower();
  run(wrong, mistaken);
  REQUIRE(becomes_ready(wrong));
  const auto& write = request(submit({"PUSH", ""}, first_client, wrong));
  run_for(5ms);
  CHECK_FALSE(write.reply);
  run(wrong, original);
  CHECK(becomes_ready(wrong));
  run_for(10s);
  check_jobs("1");
}

TEST_CASE_FIXTURE(queues, "replies: a tie does not excuse a replay that differs from its own directory") {
  const auto acknowledging = elect(), upgraded = follower(0);
  SUBCASE("the other wrong node is running") {
    run(upgraded, mistaken, 2);
    REQUIRE(becomes_ready(upgraded));
  }
  SUBCASE("it is being restarted") { shut_down(upgraded); }
  REQUIRE(execute_at(acknowledging, {"PUSH", "job"}) == "1");
  run_for(300ms);
  REQUIRE(execute_at(acknowledging, {"PUSH", ""}) == "2");
  run(acknowledging, mistaken, 2);
  if (!running(upgraded))
    run(upgraded, mistaken, 2);
  check_refused({acknowledging});
  run_all(original);
  check_jobs("2");
}

TEST_CASE_FIXTURE(queues, "replies: a replay that ties with a member waits for the one that is down") {
  const auto wrong = follower(0), late = follower(1);
  crash(late);
  execute({"PUSH", "job"});
  run_for(300ms);
  REQUIRE(execute({"PUSH", ""}) == "2");
  crash(wrong);
  run(wrong, mistaken);
  CHECK_FALSE(becomes_ready(wrong, 30s));
  CHECK(execute_at(elect(), {"PUSH", "job"}).contains(actors::replies_are_disputed));
  start(late);
  check_refused({wrong});
  CHECK(execute_at(elect(), {"PUSH", "job"}).size() == 1);
}

TEST_CASE_FIXTURE(queues, "replies: without a majority nobody stops or waits, and every status says so") {
  const auto restarted = follower(0), other = follower(1);
  SUBCASE("all differ") {}
  SUBCASE("two differ, and one is down") { crash(other); }
  const auto all_report = [&](bool is_reported) {
    return std::ranges::all_of(ids(), [&](replica_id id) {
      return !running(id) || (status(id).phase == node_phase::ready &&
                              status(id).problem.starts_with(actors::no_majority_agrees) == is_reported);
    });
  };
  execute({"SERIAL"});
  CHECK(run_until([&] { return all_report(true); }, now() + 3s));
  start(other);
  execute({"SERIAL"});
  run_for(3s); // before the record, the replay would differ from the hash in its own directory
  shut_down(restarted);
  start(restarted);
  CHECK(becomes_ready(restarted));
  execute({"PUSH", "job"});
  run_for(1min);
  CHECK(all_report(true));
  execute({"PUSH", "job"});
  run_for(2s);
  CHECK(all_report(false));
  check_jobs("2");
}

TEST_CASE_FIXTURE(queues,
                  "replies: a restart under load is compared at once, and an idle cluster writes nothing") {
  const auto lead = elect(), restarted = follower(0);
  SUBCASE("all run") {}
  SUBCASE("one is down") { crash(follower(1)); }
  for (int round = 0; round < 5; ++round) {
    execute({"PUSH", "job"});
    run_for(250ms);
    execute({"PUSH", "job"});
    run(restarted, original);
    REQUIRE(run_until([&] { return !status(restarted).leader.empty(); }, now() + 1s));
    CHECK(becomes_ready(restarted, 100ms));
  }
  run_for(2s);
  const auto commit = commit_index(lead);
  run_for(1min);
  CHECK(commit_index(lead) == commit);
  for (int write = 0; write < 100; ++write, run_for(100ms))
    execute({"PUSH", "job"});
  CHECK(commit_index(lead) - commit <= 100 + 2 * 11);
  CHECK(verify() == std::vector<std::string>());
}

TEST_CASE_FIXTURE(queues, "replies: a reply that is too large to keep is compared too, and stops nobody") {
  const auto restarted = follower();
  CHECK(execute_at(restarted, {"ECHO", std::to_string(max_node_payload_bytes + 1)}).ends_with("32 MiB"));
  run(restarted, original);
  CHECK(becomes_ready(restarted));
  CHECK(violations().empty());
}

TEST_CASE_FIXTURE(queues,
                  "replies: a node that restarts while all disks are full is ready once there is room") {
  const auto lead = elect();
  for (const auto id : ids())
    shrink_disk(id, 0);
  for (int write = 0; write < 10'000 && execute_at(lead, {"PUSH", "job"}).size() < 6; ++write) {
  }
  const auto restarted = follower();
  crash(restarted);
  start(restarted);
  run_for(5s);
  CHECK(status(restarted).phase == node_phase::waiting);
  for (const auto id : ids())
    grow_disk(id);
  for (const auto id : ids())
    CHECK(becomes_ready(id, 20s));
  CHECK(verify() == std::vector<std::string>());
}

TEST_CASE_FIXTURE(queues,
                  "versions: a member that is down holds the version back, and an old one is refused") {
  const auto late = follower();
  crash(late);
  for (const auto id : ids())
    if (id != late)
      run(id, guarded, 2);
  run_for(10s);
  CHECK(execute({"VERSION"}) == "1");
  SUBCASE("it returns with the new program") {
    run(late, guarded, 2);
    run_for(1s);
    CHECK(status(elect()).members.at(to_string(late)).version == 2);
  }
  SUBCASE("it is removed") {
    CHECK(remove_member(elect(), late).outcome == outcome::ok);
    run_for(1s);
  }
  CHECK(execute({"VERSION"}) == "2");
  const auto members = status(elect()).members.size();
  const auto last_id = testkit::nodes_of(*this).committed_members().last_id();
  crash(late);
  wipe(late);
  run(late, original);
  check_refused({late}, actors::program_is_older);
  CHECK(status(elect()).members.size() == members);
  CHECK(testkit::nodes_of(*this).committed_members().last_id() == last_id);
}

TEST_CASE("versions: a node that goes back as the version rises is refused, or holds it back") {
  int refusals = 0;
  for (duration delay{}; delay < 400ms; delay += 10ms) {
    queues cluster;
    const auto back = cluster.follower(0), last = cluster.follower(1);
    cluster.execute({"PUSH", ""});
    for (const auto id : {cluster.elect(), back})
      cluster.run(id, guarded, 2), cluster.run_for(2s);
    cluster.run(last, guarded, 2);
    cluster.run_for(delay);
    cluster.run(back, original);
    cluster.run_for(3s);
    const bool is_refused = cluster.has_stopped(back, actors::program_is_older);
    CHECK_FALSE((is_refused && delay == 0ms)); // the reports of its last start no longer count
    refusals += is_refused ? 1 : 0;
    CHECK(cluster.status(last).version == (is_refused ? 2 : 1));
    cluster.run(back, guarded, 2);
    cluster.check_jobs("1");
  }
  CHECK(refusals > 0);
  CHECK(refusals < 40);
}

TEST_CASE_FIXTURE(queues, "snapshot: it needs no leader, and lets a program forget the old entries") {
  execute({"PUSH", ""});
  run_for(1ms);
  for (const auto id : ids())
    shut_down(id);
  for (const auto id : ids()) {
    run(id, original);
    CHECK(snapshot(id).outcome == outcome::ok);
    CHECK(status(id).snapshot_index == commit_index(id).value);
    CHECK(snapshot(id).outcome == outcome::ok);
    crash(id);
  }
  run_all(mistaken);
  check_jobs("1");
}

TEST_CASE_FIXTURE(queues, "snapshot: without room it has no effect, and succeeds later") {
  const auto full = follower();
  execute({"PUSH", "job"});
  run_for(2s);
  shrink_disk(full, 0);
  const auto refusal = snapshot(full);
  CHECK(refusal.outcome == outcome::no_effect);
  CHECK(refusal.value == "the last snapshot did not fit on the disk");
  grow_disk(full);
  CHECK(snapshot(full).outcome == outcome::ok);
  CHECK(status(full).problem.empty());
  check_jobs("1");
  CHECK(verify() == std::vector<std::string>());
}

} // namespace troupe::test::node_replies_test
