// A server and its Redis clients on virtual time.

#include "server/test/sim/server_fixture.hpp"

#include "actors/trace/recorder.hpp"
#include "server/sim/trace_replay.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <doctest/doctest.h>

#include <algorithm>

using namespace troupe;
using namespace troupe::test;
using namespace std::chrono_literals;

namespace {

void crash_with_expiring_key_in_snapshot(server_fixture& server) {
  const auto client = server.connect();
  server.send(client, "SET a 1 PX 500\r\n");
  server.run_for(100ms);
  REQUIRE(server.read(client) == "+OK\r\n");
  const auto written = server.internals().committed().size();
  server.crash(node_a);
  REQUIRE(server.internals().at(node_a).storage.durable.load().snapshot_index().value == written);
}

trace::timeline timeline_of(const std::string& records) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(format(trace::header{"0", "virtual", "", 1, "", "", 1}) + records));
  return trace::timeline(std::move(files));
}

} // namespace

TEST_CASE("virtual server: a key restored from a snapshot is actively expired") {
  server_fixture server({.replicas = 1, .server = {.snapshot_after_bytes = 1}});
  crash_with_expiring_key_in_snapshot(server);
  server.start_all();
  server.run_for(100ms);
  const auto before = server.internals().committed().size();
  server.run_for(2s); // no client traffic
  CHECK(server.internals().committed().size() > before);
}

TEST_CASE("virtual server: INFO does not depend on the simulator's process") {
  server_fixture server({.replicas = 1});
  const auto client = server.connect();
  server.send(client, "INFO server\r\n");
  server.run_for(2s);
  CHECK(server.read(client).find("\r\nprocess_id:0\r\n") != std::string::npos);
}

TEST_CASE("virtual server: log time resumes from the snapshot when the wall clock is set back") {
  server_fixture server({.replicas = 1, .server = {.snapshot_after_bytes = 1}});
  crash_with_expiring_key_in_snapshot(server);
  server.set_clock_skew(node_a, -3h);
  server.start_all();
  server.run_for(2s);
  const auto client = server.connect();
  server.send(client, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(client) == "$-1\r\n");
}

TEST_CASE("virtual server: an expiry centuries away does not cause a busy loop") {
  server_fixture server({.replicas = 1});
  const auto client = server.connect();
  server.send(client, "SET a 1\r\nEXPIRE a 9400000000\r\n"); // more nanoseconds than 64 bits can hold
  server.run_for(2s);
  CHECK(server.read(client) == "+OK\r\n:1\r\n");
}

TEST_CASE("virtual server: acknowledged writes survive a crash, and others may be lost") {
  server_fixture server({.replicas = 1, .storage_latency = 5ms});
  auto client = server.connect();
  server.send(client, "SET a 1\r\n");
  server.run_for(100ms);
  CHECK(server.read(client) == "+OK\r\n");
  std::set<std::string> outcomes;
  for (int attempt = 0; attempt < 30; ++attempt) {
    server.send(client, "SET a 2\r\n");
    CHECK(server.read(client) == "");
    server.crash(node_a);
    server.start(node_a);
    client = server.connect();
    server.send(client, "GETSET a 1\r\n");
    outcomes.insert(server.await_reply(client));
  }
  CHECK(outcomes == std::set<std::string>{"$1\r\n1\r\n", "$1\r\n2\r\n"});
}

TEST_CASE("virtual server: pipelined writes share an entry, and the reads between them keep their places") {
  server_fixture cluster({.replicas = 3});
  const auto node = cluster.follower();
  REQUIRE(cluster.call(node, "SET n 0") == "+OK\r\n");
  const auto client = cluster.submit(node, "INCR n\r\nGET n\r\nLPUSH n x\r\nINCR n\r\nGET n\r\nINCR n");
  cluster.run_for(1s);
  CHECK(cluster.read(client) == ":1\r\n$1\r\n1\r\n"
                                "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
                                ":2\r\n$1\r\n2\r\n:3\r\n");
  CHECK(std::ranges::any_of(cluster.internals().committed(), [](const raft::entry_ptr& entry) {
    return troupe::cluster::decode_writes(*entry).size() == 3;
  }));
}

TEST_CASE("virtual server: the reads between pipelined writes are subject to backpressure") {
  // One reply exhausts the router's window, and a second one without a pause would be dropped.
  server_fixture cluster({.replicas = 3, .server = {.max_client_reply_batch_bytes = 50'000}});
  const auto node = cluster.follower();
  REQUIRE(cluster.call(node, "SETRANGE k 39999 x") == ":40000\r\n");
  const auto client = cluster.submit(node, "GET k\r\nINCR n\r\nGET k\r\nINCR n\r\nGET k\r\nINCR n");
  std::string replies;
  cluster.run_until([&] { return (replies += cluster.read(client)).ends_with(":3\r\n"); },
                    cluster.now() + 5s);
  CHECK(replies.ends_with(":3\r\n"));
  CHECK(replies.find("-ERR") == std::string::npos);
}

TEST_CASE("virtual server: the trace has every request and reply, consistent with the log") {
  trace::ring_sink ring(1 << 20);
  trace::recorder recorder(ring);
  {
    server_fixture server({.replicas = 1, .recorder = &recorder});
    for (int incarnation = 0; incarnation < 2; ++incarnation) {
      server.start_all();
      const auto one = server.connect();
      const auto other = server.connect();
      server.send(one, "INCR n\r\nINCR n\r\nGET n\r\n");
      server.send(other, "RPUSH l a\r\nLRANGE l 0 -1\r\n");
      server.run_for(100ms);
      CHECK(server.read(one) == (incarnation == 0 ? ":1\r\n:2\r\n$1\r\n2\r\n" : ":3\r\n:4\r\n$1\r\n4\r\n"));
      server.crash(node_a);
    }
  }
  auto records = trace::print(ring.records());
  const auto merged = timeline_of(records);
  const auto recorded = trace::history_of(merged);
  const auto has_reply = [](const auto& observation) {
    return observation.return_time != replay::observation::never_returned;
  };
  CHECK(std::count_if(recorded.observations.begin(), recorded.observations.end(), has_reply) == 10);
  CHECK(recorded.observations.size() == 10 + 2); // each incarnation also opens a session, which gets no reply
  CHECK_FALSE(recorded.has_log_gaps);
  CHECK(trace::replay_server_log(merged, recorded) == std::vector<std::string>{});

  const std::string_view reply = R"("bytes":":3\r\n")";
  const auto altered = timeline_of(records.replace(records.find(reply), reply.size(), R"("bytes":":9\r\n")"));
  const auto violations = trace::replay_server_log(altered, trace::history_of(altered));
  REQUIRE(violations.size() == 1);
  CHECK(violations.front().starts_with("replies match the log"));
}

TEST_CASE("virtual server: in a trace, a reply that depends on time or chance need only have its type") {
  trace::ring_sink ring(1 << 20);
  trace::recorder recorder(ring);
  {
    server_fixture server({.replicas = 1, .recorder = &recorder});
    REQUIRE(server.call(node_a, "SET a 1 EX 100") == "+OK\r\n");
    REQUIRE(server.call(node_a, "SADD s a b c d e f g h i j k l") == ":12\r\n");
    server.run_for(2s);
    REQUIRE(server.call(node_a, "TTL a") == ":98\r\n");
    for (const auto* const read : {"PTTL a", "SRANDMEMBER s 3", "SRANDMEMBER s 4", "TIME"})
      server.call(node_a, read);
  }
  auto records = trace::print(ring.records());
  const auto intact = timeline_of(records);
  CHECK(trace::replay_server_log(intact, trace::history_of(intact)) == std::vector<std::string>{});

  const std::string_view reply = R"("bytes":":98\r\n")";
  const auto altered =
      timeline_of(records.replace(records.find(reply), reply.size(), R"("bytes":"+98\r\n")"));
  CHECK_FALSE(trace::replay_server_log(altered, trace::history_of(altered)).empty());
}
