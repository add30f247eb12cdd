// The metrics of a simulated node.

#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::node_metrics_test {

using namespace std::chrono_literals;
using measured_nodes = testkit::cluster_fixture<3>;

namespace {

replica_id after(replica_id id) { return {static_cast<std::uint16_t>((id.value + 1) % 3)}; }

} // namespace

TEST_CASE_FIXTURE(measured_nodes,
                  "metrics: each command counts at its own node, by its kind and its outcome") {
  const auto first = elect(), own = after(first), other = after(own);
  for (const auto id : ids()) {
    set_call_times(id, {.apply = 30ms});
    set_storage_latency(id, 400ms);
  }
  submit({"SET", "k", std::string(1'000, 'v')}, testkit::first_client, own);
  CHECK(metrics(own).pending_bytes > 1'000);
  run_for(3s);
  submit({"GET", "k"}, testkit::first_client, own);
  run_for(3s);
  const auto served = metrics(own);
  CHECK(served.writes.ok == 1);
  CHECK(served.reads.ok == 1);
  CHECK(served.writes.latency.sum() >= 430ms);
  CHECK(served.pending_bytes == 0);
  CHECK(served.log_bytes > 1'000);
  CHECK(served.sync_time.quantile(1) >= 400ms);
  CHECK(metrics(other).writes.ok == 0);
  CHECK(metrics(other).apply_time.count() == 1);
  CHECK(metrics(other).apply_time.sum() >= 30ms);

  pause(first);
  pause(other);
  submit({"SET", "k", "late"}, testkit::first_client, own);
  submit({"GET", "k"}, testkit::first_client, own);
  run_for(11s);
  const auto text = to_prometheus(metrics(own));
  for (const auto* const line : {"troupe_node_writes_total{outcome=\"unknown\"} 1\n",
                                 "troupe_node_reads_total{outcome=\"no_effect\"} 1\n",
                                 "troupe_node_write_seconds_count 1\n", "troupe_node_ready 0\n"})
    CHECK_MESSAGE(text.contains(line), line, " in ", text);
  resume(first);
  resume(other);
}

TEST_CASE_FIXTURE(measured_nodes, "metrics: they show elections, the lag of a member, and snapshots") {
  const auto first = elect(), own = after(first);
  put("k", "v");
  CHECK(metrics(own).elections == 0);
  crash(first);
  for (int i = 0; i < 20; ++i)
    put("k", "v");
  run_for(5s);
  const auto seen = metrics(own);
  CHECK(seen.elections == 1);
  CHECK(seen.lag_of(seen.status.members.at(to_string(first))) >= 20);
  CHECK(seen.lag_of(seen.status.members.at(to_string(own))) == 0);
  CHECK(metrics(first).status.phase == node_phase::stopped);

  const auto second = elect();
  REQUIRE(snapshot(second).outcome == outcome::ok);
  start(first);
  run_for(3s);
  CHECK(metrics(second).snapshots_saved == 1);
  CHECK(metrics(first).snapshots_received == 1);
}

} // namespace troupe::test::node_metrics_test
