// While the programs differ, a node answers only what a majority has computed.

#include "test/testkit/cluster/node_queues.hpp"

#include <ranges>

namespace troupe::test::node_confirmation_test {

using namespace node_queues;

namespace {

/// Every member has a correct program of its own.
struct own_builds : queues {
  explicit own_builds(std::size_t count = 3) : queues(count) {
    for (const auto id : ids()) {
      run(id, original);
      REQUIRE(becomes_ready(id));
    }
  }
  /// Keeps a write in flight at each running node.
  void load_for(duration length) {
    for (duration at{}; at < length; at += 200us)
      for (const auto id : ids())
        schedule_after(at, [this, id] {
          if (running(id))
            writes.push_back(submit({"PUSH", "job"}, first_client, id));
        });
  }
  void schedule_after(duration delay, std::function<void()> action) {
    testkit::nodes_of(*this).schedule_at(now() + delay, std::move(action));
  }

  std::vector<testkit::request_number> writes;
};

/// Saves a second number without waiting for a version, and cannot read that unless it does so itself.
struct counter : small_state_machine<counter> {
  explicit counter(bool saves_more_now) : saves_more(saves_more_now) {}
  static state_machine_factory factory(bool saves_more) {
    return [saves_more] { return std::make_unique<counter>(saves_more); };
  }
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context&) override { return std::to_string(++count); }
  void save(std::string& out) const {
    write_number(out, count);
    if (saves_more)
      write_number(out, 0);
  }
  void load(snapshot_parser& in) {
    count = in.number();
    if (saves_more && !in.is_at_end())
      in.number();
  }

  bool saves_more;
  std::uint64_t count = 0;
};

} // namespace

TEST_CASE("confirmation: a node that an upgraded majority outvotes has given no ok") {
  for (const std::size_t count : {3U, 5U})
    for (const bool leads : {false, true}) {
      queues cluster(count);
      const replica_id old{0};
      for (const auto id : cluster.ids() | std::views::drop(1)) {
        cluster.run(id, mistaken, 2);
        REQUIRE(cluster.becomes_ready(id));
      }
      REQUIRE(cluster.transfer_leadership(old, leads ? "0000" : "0001").outcome == outcome::ok);
      const auto& write = cluster.request(cluster.submit({"PUSH", ""}, first_client, old));
      cluster.run_for(5ms);
      const auto& read = cluster.request(cluster.submit({"COUNT"}, first_client, old));
      cluster.run_for(3s);
      CHECK(write.outcome == outcome::unknown);
      CHECK_FALSE(read.reply);
      CHECK(cluster.has_stopped(old));
      CHECK(cluster.has_stopped(old, "If the other members still serve, they have every acknowledged write"));
      cluster.run(old, mistaken, 2);
      cluster.check_jobs("0");
    }
}

TEST_CASE("confirmation: a tie gives no ok, names the members, and ends when the upgraded node goes back") {
  for (const std::size_t count : {2U, 3U}) {
    CAPTURE(count);
    queues cluster(count);
    const replica_id upgraded{0}, old{1};
    cluster.run(upgraded, mistaken);
    REQUIRE(cluster.becomes_ready(upgraded));
    if (count == 3)
      cluster.shut_down({2});
    cluster.elect();
    const auto& write = cluster.request(cluster.submit({"PUSH", ""}, first_client, old));
    cluster.run_for(15s);
    CHECK(write.outcome == outcome::unknown);
    CHECK(cluster.status(old).problem.contains("replies differ from those of 0000"));
    CHECK(cluster.status(upgraded).problem.contains("replies differ from those of 0001"));
    for (const auto id : {upgraded, old}) {
      CHECK(cluster.execute_at(id, {"COUNT"}).starts_with("timed out"));
      CHECK(cluster.snapshot(id).outcome != outcome::ok);
    }
    cluster.run(upgraded, original);
    for (const auto id : {upgraded, old}) {
      CHECK(cluster.becomes_ready(id));
      CHECK(cluster.execute_at(id, {"COUNT"}) == "1");
    }
  }
}

TEST_CASE_FIXTURE(queues, "confirmation: going back needs no member that has never run the new program") {
  const auto leader = elect(), upgraded = follower(0), lost = follower(1);
  execute({"PUSH", "job"});
  run_for(300ms);
  execute({"PUSH", "job"});
  shut_down(upgraded);
  REQUIRE(execute_at(leader, {"PUSH", ""}) == "3");
  crash(lost);
  run(upgraded, mistaken);
  CHECK_FALSE(becomes_ready(upgraded, 5s));
  run(upgraded, original);
  CHECK(becomes_ready(upgraded));
  CHECK(execute_at(upgraded, {"PUSH", "job"}) == "4");
}

TEST_CASE_FIXTURE(queues, "confirmation: a majority that is killed and switched at once outvotes no ok") {
  testkit::nodes_of(*this).expect_mistaken_program(); // a crash is only a kill
  const auto leader = elect();
  const std::vector switched{follower(0), follower(1)};
  for (const auto* const job : {"job", "job", ""})
    REQUIRE(execute_at(leader, {"PUSH", job}).size() == 1);
  run_for(15ms);
  for (const auto id : switched)
    crash(id);
  for (const auto id : switched)
    run(id, mistaken);
  check_refused(switched);
  for (const auto id : switched)
    run(id, original);
  check_jobs("3");
}

TEST_CASE("confirmation: members with their own builds serve every call under load, also with one down") {
  for (const std::size_t count : {3U, 5U})
    for (const bool is_one_down : {false, true}) {
      own_builds cluster(count);
      if (is_one_down)
        cluster.crash(cluster.follower(1));
      cluster.load_for(100ms);
      cluster.run_for(20ms);
      const auto began_at = cluster.now();
      for (const auto id : {cluster.elect(), cluster.follower()}) {
        CHECK(cluster.execute_at(id, {"COUNT"}).size() <= 4);
        CHECK(cluster.with_state(id, [](const state_machine&, log_index) {}).outcome == outcome::ok);
        CHECK(testkit::nodes_of(cluster).await(testkit::nodes_of(cluster).begin_backup(id)).reply->outcome ==
              outcome::ok);
      }
      CHECK(cluster.now() < began_at + 50ms); // within the load
      CHECK(cluster.snapshot(cluster.follower()).outcome == outcome::ok);
      cluster.run_for(1s);
      CHECK(std::ranges::all_of(cluster.writes,
                                [&](auto number) { return cluster.request(number).reply.has_value(); }));
      CHECK(cluster.verify() == std::vector<std::string>());
    }
}

TEST_CASE("confirmation: a follower keeps its log if it cannot load the leader's snapshot") {
  queues cluster(3, counter::factory(false));
  const auto leader = cluster.elect(), behind = cluster.follower();
  cluster.execute({"ADD"});
  cluster.run_for(2s);
  cluster.shut_down(behind);
  cluster.restart(leader, counter::factory(true), 2);
  REQUIRE(cluster.becomes_ready(leader));
  REQUIRE(cluster.transfer_leadership(leader, to_string(leader)).outcome == outcome::ok);
  cluster.execute({"ADD"});
  cluster.run_for(5s);
  REQUIRE(cluster.snapshot(leader).outcome == outcome::ok);
  cluster.start(behind);
  cluster.run_for(2s);
  CHECK(cluster.has_stopped(behind, "cannot load the snapshot that " + to_string(leader) + " has sent"));
  CHECK(static_cast<counter&>(*cluster.load_directory(behind).state).count == 1);
  auto others = cluster.ids();
  std::erase_if(others, [&](replica_id id) { return id == leader || id == behind; });
  REQUIRE(cluster.transfer_leadership(leader, to_string(others[0])).outcome == outcome::ok);
  cluster.start(behind);
  CHECK(cluster.execute_at(behind, {"ADD"}) == "3");
}

} // namespace troupe::test::node_confirmation_test
