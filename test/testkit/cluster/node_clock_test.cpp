// Where the time of a cluster of nodes begins, and what a restart adds to it.

#include "testkit/cluster/doctest_fixture.hpp"

#include <cstdlib>

namespace troupe::test::node_clock_test {

using namespace std::chrono_literals;

namespace {

struct time_teller : small_state_machine<time_teller> {
  bool is_read(const command& /*cmd*/) const override { return false; }
  std::string apply(const command& /*cmd*/, const apply_context& context) override {
    return std::to_string(context.time.ms);
  }
  std::string read(const command& /*cmd*/, wall_time /*now*/) override { return ""; }
  void save(std::string& /*out*/) const {}
  void load(snapshot_parser& /*in*/) {}
};

template <std::size_t Size>
struct timed_nodes : testkit::cluster_fixture<Size> {
  timed_nodes()
      : testkit::cluster_fixture<Size>({.make_state = [] { return std::make_unique<time_teller>(); }}) {}

  /// How far the time of a write is ahead of the true time, in seconds.
  std::int64_t time_error() {
    this->submit({"SET"}, testkit::first_client, replica_id{0});
    const auto& write = this->requests().back();
    REQUIRE(this->run_until([&] { return write.outcome.has_value(); }, this->now() + 1min));
    const auto reply = write.reply ? write.reply->value.value_or("0") : "0";
    return (std::stoll(reply) - this->true_wall_time().ms) / 1'000;
  }
  void stop_all_for(duration downtime) {
    for (const auto id : this->ids())
      if (this->running(id))
        this->crash(id);
    this->run_for(downtime);
  }
  void skew_all(std::chrono::milliseconds skew) {
    for (const auto id : this->ids())
      this->set_clock_skew(id, skew);
  }
};

/// Restarts a bare majority with one wrong date, so that 20 s of downtime do not count, and then all nodes.
template <std::size_t Size>
void check_uncounted_downtime(std::chrono::hours skew) {
  CAPTURE(skew.count());
  for (const bool is_corrected_while_down : {false, true}) {
    CAPTURE(is_corrected_while_down);
    timed_nodes<Size> cluster;
    REQUIRE(cluster.time_error() == 0);
    cluster.stop_all_for(20s);
    cluster.set_clock_skew({1}, skew);
    for (std::uint16_t id = 0; id <= std::uint16_t{Size / 2}; ++id)
      cluster.start({id});
    const auto error = cluster.time_error();
    REQUIRE(error <= -20);
    if (!is_corrected_while_down) {
      cluster.set_clock_skew({1}, 0h);
      cluster.start_all();
    }
    cluster.run_for(2s);
    cluster.stop_all_for(100s);
    cluster.set_clock_skew({1}, 0h);
    cluster.start_all();
    const auto jump = cluster.time_error() - error;
    CHECK(jump <= 1);
    CHECK((jump >= -1 || is_corrected_while_down)); // the second downtime counts
  }
}

} // namespace

TEST_CASE("node clock: a downtime that did not count is not added by the next restart") {
  for (const auto skew : {24h, -24h}) {
    check_uncounted_downtime<3>(skew);
    check_uncounted_downtime<5>(skew);
  }
}

TEST_CASE_TEMPLATE("node clock: a restart does not add what the running clocks were set ahead", Cluster,
                   timed_nodes<1>, timed_nodes<3>) {
  Cluster cluster;
  REQUIRE(cluster.time_error() == 0);
  cluster.skew_all(1h);
  cluster.run_for(2s);
  cluster.stop_all_for(100s);
  cluster.start_all();
  CHECK(cluster.time_error() == 0);
}

TEST_CASE_FIXTURE(timed_nodes<3>,
                  "node clock: clocks that were behind make no jump if a reboot corrects them") {
  REQUIRE(time_error() == 0);
  skew_all(-24h);
  run_for(10s);
  stop_all_for(100s);
  skew_all(0h);
  start_all();
  CHECK(time_error() == 0);
}

TEST_CASE("node clock: a pair begins at the earlier date, and its correction makes no jump") {
  for (const replica_id wrong : {replica_id{0}, replica_id{1}})
    for (const auto skew : {24h, -24h}) {
      CAPTURE(wrong.value);
      CAPTURE(skew.count());
      timed_nodes<2> cluster;
      cluster.stop_all_for(0s); // before they have elected a leader
      cluster.set_clock_skew(wrong, skew);
      cluster.start_all();
      const auto error = cluster.time_error();
      CHECK(std::abs(error - std::min(skew, 0h) / 1s) <= 1);
      cluster.set_clock_skew(wrong, 0h);
      cluster.run_for(10s);
      CHECK(std::abs(cluster.time_error() - error) <= 1);
      cluster.stop_all_for(100s);
      cluster.start_all();
      CHECK(std::abs(cluster.time_error() - error) <= 1);
    }
}

} // namespace troupe::test::node_clock_test
