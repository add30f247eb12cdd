// Flow control in a simulated cluster: what small clients and the job itself get.

#include "server/sim/steady_state_checks.hpp"
#include "server/sim/wire.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::test::bulk_job_test {

namespace {

using namespace std::chrono_literals;
using testkit::chaos::bulk_obstacle;
using testkit::chaos::bulk_victim;

const std::vector<std::string> none;
constexpr resp::window_limits small_window{1'000, 16'000, 32'000};

struct paced_cluster : server_fixture {
  paced_cluster()
      : server_fixture({.server = {.snapshot_after_bytes = 64 << 20, .write_window = small_window}}) {
    leader = elect();
    run_for(3s);
    follower = leader == node_a ? node_b : node_a;
    third = leader == node_c ? node_b : node_c;
  }
  ~paced_cluster() override { CHECK(testkit::chaos::check_windows_are_empty(*this) == none); }

  /// Sends about 30 writes for each window.
  client_id send_job(replica_id node, std::size_t writes) { return send_job(connect(node), writes); }
  client_id send_job(client_id client, std::size_t writes) {
    std::string job;
    for (std::size_t n = 0; n < writes; ++n)
      job += "APPEND job " + std::string(850, 'x') + "\r\n";
    send(client, job);
    return client;
  }
  std::string await_replies(client_id client, std::size_t count, duration timeout) {
    std::string replies;
    run_until([&] { return std::cmp_equal(std::ranges::count(replies += read(client), '\n'), count); },
              now() + timeout);
    return replies;
  }
  bool finishes(client_id client, std::size_t count, duration timeout) {
    const auto replies = await_replies(client, count, timeout);
    return std::cmp_equal(std::ranges::count(replies, ':'), count);
  }
  bool has_info(replica_id node, const std::string& line) {
    return call(node, "INFO raft").find(line + "\r\n") != std::string::npos;
  }

  replica_id leader, follower, third;
};

} // namespace

TEST_CASE("bulk job: small requests are answered promptly, whatever slows the job") {
  using enum bulk_obstacle;
  using enum bulk_victim;
  for (const auto& fault : {std::pair(none, follower),
                            {snapshot, follower},
                            {slow_applying, follower},
                            {slow_applying, leader},
                            {slow_snapshot, follower},
                            {slow_snapshot, leader},
                            {slow_snapshot, all}})
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      const auto obstacle = fault.first;
      const auto victim = fault.second;
      INFO("obstacle ", static_cast<int>(obstacle), ", victim ", static_cast<int>(victim), ", seed ", seed);
      server_fixture cluster({.replicas = seed == 3 && victim != follower ? 5U : 3U,
                              .seed = seed,
                              .server = {.snapshot_after_bytes = 64 << 20,
                                         .snapshot_chunk_bytes = 200,
                                         .write_window = small_window},
                              .storage_latency = 10ms});
      const auto first_term = cluster.core(cluster.elect()).term();
      random_source rng(seed, 0);
      const auto violations = testkit::chaos::check_bulk_job(cluster, obstacle, victim, rng);
      CHECK(fmt::to_string(fmt::join(violations, "; ")) == "");
      const auto handovers = cluster.core(cluster.elect()).term().value - first_term.value;
      CHECK(handovers <= (victim == follower ? 0 : 1));
    }
}

TEST_CASE("bulk job: the queue of one node's job does not inflate the window of another") {
  server_fixture cluster(
      {.server = {.snapshot_after_bytes = 64 << 20, .write_window = {1'000, 16'000, 8 << 20}}});
  const auto leader = cluster.elect(), follower = cluster.followers().front();
  const auto longest_small_wait = [&](duration time) {
    duration longest{0};
    for (const auto end = cluster.now() + time; cluster.now() < end; cluster.run_for(150ms)) {
      const auto sent_at = cluster.now();
      REQUIRE(cluster.call(follower, "DEL small") == ":0\r\n");
      longest = std::max(longest, cluster.now() - sent_at);
    }
    return in_seconds(longest);
  };
  const auto send_job = [&](replica_id node, int megabytes) {
    const auto job = cluster.connect(node);
    for (int n = 0; n < 100 * megabytes; ++n)
      cluster.send(job, "DEL " + std::string(10'000, 'x') + "\r\n");
  };
  cluster.run_for(3s);
  cluster.call(leader, "DEL small");
  longest_small_wait(1s);
  for (const auto node : cluster.ids())
    cluster.set_apply_rate(node, 1'000'000);
  send_job(leader, 10);
  constexpr double window_seconds = 0.1; // a commit of a millisecond gives a window of less than 100 KB
  CHECK(longest_small_wait(8s) < 2 * window_seconds);
  send_job(follower, 4);
  CHECK(longest_small_wait(3s) < 3 * window_seconds);
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: INFO names the node that sets the pace") {
  set_apply_rate(leader, 150'000);
  set_apply_rate(third, 100'000);
  const auto job = send_job(leader, 300);
  run_for(1s);
  CHECK(has_info(leader, "raft_paced_clients:1"));
  CHECK(has_info(leader, "raft_pacing_node:" + name_of(third)));
  CHECK(finishes(job, 300, 5s));
  run_for(2s);
  CHECK(has_info(leader, "raft_pacing_node:"));
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: waiting for the window is no reason to time out") {
  for (const auto node : ids())
    set_apply_rate(node, 20'000);
  const auto began = now();
  CHECK(finishes(send_job(follower, 400), 400, 60s));
  CHECK(now() - began > 3 * settings().timeouts.request);
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a silent follower is left out within an election timeout") {
  isolate({third});
  CHECK(finishes(send_job(follower, 600), 600, settings().timeouts.election + 300ms));
  heal();
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a distant follower is allowed its round trip, and stays ready") {
  for (const auto node : {leader, follower}) {
    set_apply_rate(node, 1'000'000);
    network().set_quality(node, third, testkit::link_quality{.delay = 50ms});
    network().set_quality(third, node, testkit::link_quality{.delay = 50ms});
  }
  run_for(7s); // the nodes forget the shorter round trips
  const auto job = send_job(leader, 1'000);
  run_for(1s);
  CHECK(has_info(third, "raft_unready_reason:"));
  CHECK(finishes(job, 1'000, 800ms));
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a far slower follower is unready until it has caught up") {
  set_apply_rate(leader, 200'000);
  set_apply_rate(third, 20'000);
  const auto job = send_job(leader, 600);
  run_for(2s);
  CHECK(call(third, "INFO raft").find("raft_unready_reason:\r\n") == std::string::npos);
  CHECK(call(follower, "TROUPE MEMBERS").find("lagging") != std::string::npos);
  CHECK(finishes(job, 600, 3s));
  set_apply_rate(third, 0);
  run_for(5s);
  CHECK(has_info(third, "raft_unready_reason:"));
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a node without a quorum fails a pipeline in one timeout") {
  const auto job = send_job(follower, 100); // a connection's first replies show that they are small
  REQUIRE(finishes(job, 100, 1s));
  run_for(3s);
  isolate({follower});
  send_job(job, 300);
  const auto replies = await_replies(job, 300, settings().timeouts.request + 1s);
  CHECK(std::ranges::count(replies, '\n') == 300);
  CHECK(replies.find(':') == std::string::npos);
  heal();
  for (const auto end = now() + 300ms; now() < end; run_for(20ms)) { // a steady client does not keep failing
    send(job, "DEL later\r\n");
    await_reply(job);
  }
  send(job, "DEL later\r\n");
  CHECK(await_reply(job) == ":0\r\n");
}

TEST_CASE("bulk job: it gets an error if the disk hangs while a snapshot is behind") {
  server_fixture lone({.replicas = 1,
                       .server = {.snapshot_after_bytes = 64 << 20,
                                  .snapshot_chunk_bytes = 200,
                                  .write_window = small_window},
                       .storage_latency = 10ms});
  for (int key = 0; key < 100; ++key)
    lone.call(node_a, "SETRANGE key" + std::to_string(key) + " 8000 x");
  const auto job = lone.connect();
  std::string writes;
  for (int n = 0; n < 300; ++n) {
    lone.send(job, "EXISTS key0\r\n"); // a connection's first replies show that they are small
    writes += "SETRANGE new" + std::to_string(n) + " 16000 " + std::string(850, 'x') + "\r\n";
  }
  lone.call(node_a, "BGSAVE");
  lone.send(job, writes);
  lone.run_for(300ms);
  REQUIRE(lone.call(node_a, "INFO raft").find("raft_paced_clients:1\r") != std::string::npos);
  lone.set_storage_latency(node_a, 1min);
  lone.run_for(2 * lone.settings().timeouts.request);
  CHECK(lone.read(job).find("-TIMEOUT") != std::string::npos);
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a multiplexing client does not wait for a full window") {
  set_apply_rate(third, 10'000);
  const auto script = "EVAL \"return 1\" 0\r\n";
  const auto client = submit(leader, "EVAL \"return 1\" 0");
  await_reply(client);
  send_job(leader, 100);
  run_for(50ms);
  send(client, fmt::format("{0}{0}{0}{0}", script));
  CHECK(finishes(client, 4, 50ms));
  set_apply_rate(third, 0);
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a new leader and a departed client leak no part of the window") {
  set_apply_rate(follower, 200'000);
  const auto job = send_job(follower, 300), departed = send_job(follower, 300);
  run_for(300ms);
  call(follower, "CLIENT KILL ID " + std::to_string(departed));
  crash(leader);
  CHECK(finishes(job, 300, 10s));
  start(leader);
}

TEST_CASE_FIXTURE(paced_cluster, "bulk job: a command that blocks leaves the window") {
  const auto worker = submit(follower, "BLPOP " + std::string(40'000, 'q') + " 0");
  CHECK(testkit::chaos::check_windows_are_empty(*this) == none);
  CHECK(read(worker).empty());
}

} // namespace troupe::test::bulk_job_test
