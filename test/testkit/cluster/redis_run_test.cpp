// A server and its Redis clients on virtual time.

#include "testkit/cluster/server/run.hpp"
#include "testkit/cluster/server/virtual_servers.hpp"

#include "actors/trace/recorder.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <doctest/doctest.h>

#include <algorithm>

using namespace troupe;
using namespace std::chrono_literals;

TEST_CASE("redis chaos: invariants hold and runs are deterministic") {
  std::size_t kills = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    const auto outcome = testkit::chaos::run_server_chaos(seed);
    CAPTURE(seed);
    CHECK(outcome.violations == std::vector<std::string>{});
    CHECK(outcome.committed > 0);
    CHECK(testkit::chaos::run_server_chaos(seed).requests == outcome.requests);
    kills += outcome.kills;
  }
  CHECK(kills > 0);
}

TEST_CASE("virtual server: a key restored from a snapshot is actively expired") {
  testkit::virtual_servers server({.snapshot_after_bytes = 1});
  server.start();
  server.send(server.connect(), "SET a 1 PX 500\r\n");
  server.run_for(100ms);
  server.kill();
  server.start();
  server.run_for(100ms);
  const auto before = server.committed();
  server.run_for(2s); // no client traffic
  CHECK(server.committed() > before);
}

TEST_CASE("virtual server: log time resumes from the snapshot when the wall clock is set back") {
  testkit::virtual_servers server({.snapshot_after_bytes = 1});
  server.start();
  server.send(server.connect(), "SET a 1 PX 500\r\n");
  server.run_for(100ms);
  server.kill();
  server.step_wall_clocks(-3h);
  server.start();
  server.run_for(2s);
  const auto client = server.connect();
  server.send(client, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(client) == "$-1\r\n");
}

TEST_CASE("virtual server: an expiry centuries away does not cause a busy loop") {
  testkit::virtual_servers server({});
  server.start();
  const auto client = server.connect();
  server.send(client, "SET a 1\r\nEXPIRE a 9400000000\r\n"); // more nanoseconds than 64 bits can hold
  server.run_for(2s);
  CHECK(server.read(client) == "+OK\r\n:1\r\n");
}

TEST_CASE("virtual server: acknowledged writes survive a crash, and others may be lost") {
  testkit::virtual_servers server({.sync_latency = 5ms});
  server.start();
  auto client = server.connect();
  server.send(client, "SET a 1\r\n");
  server.run_for(100ms);
  CHECK(server.read(client) == "+OK\r\n");
  server.send(client, "SET a 2\r\n");
  CHECK(server.read(client) == "");
  server.kill();
  server.start();
  client = server.connect();
  server.send(client, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(client) == "$1\r\n1\r\n");
  server.send(client, "SET a 2\r\nSET a 3\r\n");
  server.kill(testkit::virtual_servers::first_node, 1); // one of the two writes reached the disk
  server.start();
  client = server.connect();
  server.send(client, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(client) == "$1\r\n2\r\n");
  CHECK(server.verify() == std::vector<std::string>{});
}

TEST_CASE("virtual server: the trace has every request and reply, consistent with the log") {
  trace::ring_sink ring(1 << 20);
  trace::recorder recorder(ring);
  {
    testkit::virtual_servers server({.recorder = &recorder});
    for (int incarnation = 0; incarnation < 2; ++incarnation) { // client ids restart in each incarnation
      server.start();
      const auto one = server.connect();
      const auto other = server.connect();
      server.send(one, "INCR n\r\nINCR n\r\nGET n\r\n");
      server.send(other, "RPUSH l a\r\nLRANGE l 0 -1\r\n");
      server.run_for(100ms);
      CHECK(server.read(one) == (incarnation == 0 ? ":1\r\n:2\r\n$1\r\n2\r\n" : ":3\r\n:4\r\n$1\r\n4\r\n"));
      server.kill();
    }
  }
  std::vector<trace::recording> files;
  files.push_back(
      trace::read(format(trace::header{"0", "virtual", "", 1, "", "", 1}) + trace::print(ring.records())));
  const auto recorded = trace::history_of(trace::timeline(std::move(files)));
  const auto has_reply = [](const auto& observation) {
    return observation.return_time != replay::observation::never_returned;
  };
  CHECK(std::count_if(recorded.observations.begin(), recorded.observations.end(), has_reply) == 10);
  CHECK(recorded.observations.size() == 10 + 2); // each incarnation also opens a session, which gets no reply
  CHECK_FALSE(recorded.has_log_gaps);
  CHECK(trace::replay_log(recorded) == std::vector<std::string>{});
}
