// The time that a node's reads get.

#include "testkit/cluster/clients/client_cluster.hpp"
#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::node_read_time_test {

using namespace std::chrono_literals;

namespace {

/// Replies with the time that it is given.
struct clock_machine : small_state_machine<clock_machine> {
  bool is_read(const command& cmd) const override { return cmd[0] == "GET"; }
  std::string apply(const command&, const apply_context& context) override {
    return std::to_string(context.time.ms);
  }
  std::string read(const command&, wall_time now) override { return std::to_string(now.ms); }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}
};

struct clocks : testkit::test_cluster {
  explicit clocks(std::size_t size, duration storage_latency = 1ms)
      : test_cluster(with_latency({.replicas = size}, storage_latency)) {
    elect();
    time_of("SET", ids().front());
  }
  static testkit::cluster_options with_latency(testkit::cluster_options options, duration storage_latency) {
    options.make_state = [] { return std::make_unique<clock_machine>(); };
    options.storage_latency = storage_latency;
    return options;
  }
  const testkit::tracked_request& await(const std::string& name, replica_id at) {
    const auto& sent = request(submit({name}, testkit::first_client, at));
    run_until([&] { return sent.outcome.has_value(); }, now() + 1min);
    REQUIRE_MESSAGE(sent.outcome == outcome::ok, sent.problem);
    return sent;
  }
  std::int64_t time_of(const std::string& name, replica_id at) {
    return std::stoll(await(name, at).reply.value().value.value());
  }
  /// By how many ms the time of a read is before its submission.
  std::int64_t age_of_read(replica_id at) {
    const auto submitted_at = true_wall_time().ms;
    return submitted_at - time_of("GET", at);
  }
  log_index last_index() { return core(elect()).log().last_index(); }
};

} // namespace

TEST_CASE("read time: it is recent without any write, and no later write gets an earlier one") {
  for (const std::size_t size : {1U, 3U, 5U})
    for (const duration latency : {1ms, 700ms}) {
      CAPTURE(size);
      CAPTURE(latency.count());
      clocks cluster(size, latency);
      for (const duration pause : {20'000ms, 0ms, 300ms, 600ms})
        for (const auto id : cluster.ids()) {
          cluster.run_for(pause);
          CHECK(cluster.age_of_read(id) <= 500);
        }
      cluster.run_for(5s);
      const auto read = cluster.time_of("GET", cluster.ids().back());
      if (size > 1)
        cluster.crash_leader();
      CHECK(cluster.time_of("SET", cluster.elect()) >= read);
      CHECK(cluster.verify() == std::vector<std::string>());
    }
}

TEST_CASE("read time: the first read after a restart of all sees the downtime") {
  clocks cluster(3);
  for (const auto id : cluster.ids())
    cluster.crash(id);
  cluster.run_for(1h);
  cluster.start_all();
  CHECK(cluster.age_of_read(cluster.ids().back()) <= 500);
}

TEST_CASE("read time: continuous reads wait for no disk, and an idle cluster writes nothing") {
  clocks cluster(3, 50ms);
  cluster.time_of("GET", cluster.ids().back());
  for (int i = 0; i < 300; ++i, cluster.run_for(10ms)) {
    const auto& read = cluster.await("GET", cluster.ids().back());
    CHECK(read.replied_at.value() - read.sent_at < 5ms);
  }
  cluster.run_for(1s);
  const auto last = cluster.last_index();
  cluster.run_for(1min);
  CHECK(cluster.with_state(cluster.ids().back(), [](const state_machine&, log_index) {}).outcome ==
        outcome::ok);
  cluster.run_for(1s);
  CHECK(cluster.last_index() == last);
}

TEST_CASE("read time: reads succeed while nothing can commit") {
  for (const std::size_t size : {1U, 3U}) {
    CAPTURE(size);
    clocks cluster(size);
    for (const auto id : cluster.ids())
      cluster.shrink_disk(id, 0);
    std::int64_t last = 0;
    for (int i = 0; i < 120; ++i, cluster.run_for(500ms)) {
      const auto time = cluster.time_of("GET", cluster.ids().back());
      CHECK(std::exchange(last, time) <= time);
    }
    CHECK(cluster.age_of_read(cluster.ids().back()) > 500); // so the disks were full
    for (const auto id : cluster.ids())
      cluster.grow_disk(id);
    cluster.run_for(1s);
    CHECK(cluster.age_of_read(cluster.ids().back()) <= 500);
  }
}

} // namespace troupe::test::node_read_time_test
