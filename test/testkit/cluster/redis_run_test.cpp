// A server and its Redis clients on virtual time.

#include "testkit/cluster/server/run.hpp"
#include "testkit/cluster/server/virtual_servers.hpp"

#include "actors/trace/recorder.hpp"
#include "testkit/check/trace/history_of.hpp"

#include <doctest/doctest.h>

#include <algorithm>

using namespace troupe;
using namespace std::chrono_literals;

TEST_CASE("redis chaos: invariants hold and runs are deterministic") {
  std::size_t kills = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    const auto outcome = chaos::play_server(seed);
    CAPTURE(seed);
    CHECK(outcome.broken == std::vector<std::string>{});
    CHECK(outcome.committed > 0);
    CHECK(chaos::play_server(seed).requests == outcome.requests);
    kills += outcome.kills;
  }
  CHECK(kills > 0);
}

TEST_CASE("virtual server: a key restored from a snapshot is actively expired") {
  virtual_servers server({.snapshot_after_bytes = 1});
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
  virtual_servers server({.snapshot_after_bytes = 1});
  server.start();
  server.send(server.connect(), "SET a 1 PX 500\r\n");
  server.run_for(100ms);
  server.kill();
  server.turn_calendar(-3h);
  server.start();
  server.run_for(2s);
  const auto c = server.connect();
  server.send(c, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(c) == "$-1\r\n");
}

TEST_CASE("virtual server: an expiry centuries away does not cause a busy loop") {
  virtual_servers server({});
  server.start();
  const auto c = server.connect();
  server.send(c, "SET a 1\r\nEXPIRE a 9400000000\r\n"); // more nanoseconds than 64 bits can hold
  server.run_for(2s);
  CHECK(server.read(c) == "+OK\r\n:1\r\n");
}

TEST_CASE("virtual server: acknowledged writes survive a crash, and others may be lost") {
  virtual_servers server({.sync_takes = 5ms});
  server.start();
  auto c = server.connect();
  server.send(c, "SET a 1\r\n");
  server.run_for(100ms);
  CHECK(server.read(c) == "+OK\r\n");
  server.send(c, "SET a 2\r\n");
  CHECK(server.read(c) == "");
  server.kill();
  server.start();
  c = server.connect();
  server.send(c, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(c) == "$1\r\n1\r\n");
  server.send(c, "SET a 2\r\nSET a 3\r\n");
  server.kill(virtual_servers::first, 1); // one of the two writes reached the disk
  server.start();
  c = server.connect();
  server.send(c, "GET a\r\n");
  server.run_for(100ms);
  CHECK(server.read(c) == "$1\r\n2\r\n");
  CHECK(server.verify() == std::vector<std::string>{});
}

TEST_CASE("virtual server: the trace has every request and reply, consistent with the log") {
  trace::ring ring(1 << 20);
  trace::recorder recorder(ring);
  {
    virtual_servers server({.recorder = &recorder});
    for (int life = 0; life < 2; ++life) { // client ids restart in each incarnation
      server.start();
      const auto one = server.connect();
      const auto other = server.connect();
      server.send(one, "INCR n\r\nINCR n\r\nGET n\r\n");
      server.send(other, "RPUSH l a\r\nLRANGE l 0 -1\r\n");
      server.run_for(100ms);
      CHECK(server.read(one) == (life == 0 ? ":1\r\n:2\r\n$1\r\n2\r\n" : ":3\r\n:4\r\n$1\r\n4\r\n"));
      server.kill();
    }
  }
  std::vector<trace::recording> files;
  files.push_back(
      trace::read(format(trace::header{"0", "virtual", "", 1, "", "", 1}) + trace::print(ring.records())));
  const auto told = trace::history_of(trace::story(std::move(files)));
  const auto was_answered = [](const auto& o) { return o.answered != replay::observation::never_answered; };
  CHECK(std::count_if(told.seen.begin(), told.seen.end(), was_answered) == 10);
  CHECK(told.seen.size() == 10 + 2); // each incarnation also opens a session, which gets no reply
  CHECK_FALSE(told.lacks_entries);
  CHECK(trace::replay_log(told) == std::vector<std::string>{});
}
