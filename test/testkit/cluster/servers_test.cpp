// Multi-node server tests. The numbered ones cover the bugs that Jepsen found in RedisRaft (2020), by
// RedisRaft issue number. `troupe-sim redis` covers issues 26, 28, 42 and 50 to 53, and
// test/actors/log_store/disk covers 43.

#include "testkit/cluster/server/virtual_servers.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <list>
#include <map>
#include <set>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

constexpr replica_id a{1}, b{2}, c{3};

class three_servers : public virtual_servers {
 public:
  three_servers() : virtual_servers({.servers = 3, .snapshot_after_bytes = 1'000}) {
    start();
    run_for(3s);
  }
  ~three_servers() { CHECK(verify() == std::vector<std::string>{}); }

  /// Waits for the reply a little longer than the server's request timeout.
  std::string ask(replica_id at, const std::string& command) {
    const auto client = connect(at);
    send(client, command + "\r\n");
    return answer_to(client);
  }
  std::string answer_to(client_number client, duration longest = 8s) {
    std::string answer;
    for (const auto end = now() + longest; answer.empty() && now() < end; run_for(1ms))
      answer = read(client);
    return answer;
  }
  replica_id leader() {
    while (!leading())
      run_for(10ms);
    return *leading();
  }
  replica_id follower() { return leader() == a ? b : a; }
  void isolate(replica_id id) {
    for (const auto other : {a, b, c})
      if (other != id) {
        cut(id, other);
        cut(other, id);
      }
  }
};

/// Consumes jobs in a loop with `BLPOP jobs 0`.
class worker {
 public:
  worker(virtual_servers& s, replica_id at) : servers_(s), at_(at), number_(s.connect(at)) { wait(); }

  replica_id server() const { return at_; }
  /// Adds the job received since the last call, if any, to `done`.
  void collect(std::multiset<std::string>& done) {
    const auto answer = servers_.read(number_);
    if (answer.empty())
      return;
    REQUIRE(answer.starts_with("*2\r\n$4\r\njobs\r\n$"));
    const auto end = answer.rfind("\r\n");
    const auto begin = answer.rfind('\n', end - 1) + 1;
    done.insert(answer.substr(begin, end - begin));
    wait();
  }

 private:
  void wait() { servers_.send(number_, "BLPOP jobs 0\r\n"); }

  virtual_servers& servers_;
  replica_id at_;
  virtual_servers::client_number number_;
};

bool is_promise_or_unknown(const std::string& answer) {
  return answer.starts_with("-CLUSTERDOWN") || answer.starts_with("-TIMEOUT");
}

} // namespace

TEST_CASE("RedisRaft 13: a write through any node is applied once and appends one entry") {
  three_servers all;
  for (const auto id : {a, b, c}) {
    const auto before = all.committed();
    CHECK(all.ask(id, fmt::format("RPUSH list{} x", id.value)) == ":1\r\n");
    all.run_for(5s);
    CHECK(all.ask(id, fmt::format("LLEN list{}", id.value)) == ":1\r\n");
    CHECK(all.committed() == before + 1);
  }
}

TEST_CASE("RedisRaft 14: failover loses no data") {
  three_servers all;
  for (int n = 0; n < 100; ++n)
    all.ask(a, fmt::format("SET k{} {}", n, n));
  for (int round = 0; round < 6; ++round) {
    const auto dead = all.leader();
    all.kill(dead);
    const auto next = all.leader();
    for (int n = 0; n < 100; n += 33)
      CHECK(all.ask(next, fmt::format("GET k{}", n)) ==
            fmt::format("${}\r\n{}\r\n", std::to_string(n).size(), n));
    all.start(dead);
    all.run_for(1s);
  }
}

TEST_CASE("RedisRaft 17: an isolated leader cannot remove members") {
  three_servers all;
  const auto old = all.leader();
  all.isolate(old);
  const auto other = old == a ? b : a;
  const auto third = old == c ? b : c;
  CHECK(is_promise_or_unknown(all.ask(old, "TROUPE REMOVE " + all.name_of(third))));
  CHECK(all.ask(other, "SET k new") == "+OK\r\n");
  all.mend();
  all.run_for(3s);
  CHECK(all.ask(old, "GET k") == "$3\r\nnew\r\n");
}

TEST_CASE("RedisRaft 18, 30: reads never see an empty state after a full restart") {
  three_servers all;
  CHECK(all.ask(a, "SET k v") == "+OK\r\n");
  for (const auto id : {a, b, c})
    all.kill(id);
  all.start();
  const auto early = all.connect(c);
  all.send(early, "GET k\r\n");
  all.kill(a);
  all.kill(b);
  CHECK(is_promise_or_unknown(all.answer_to(early)));
  all.start();
  CHECK(all.ask(c, "GET k") == "$1\r\nv\r\n");
}

TEST_CASE("RedisRaft 19: a deposed leader serves no stale reads") {
  three_servers all;
  all.ask(a, "SET k old");
  const auto old = all.leader();
  all.isolate(old);
  all.run_for(3s);
  const auto next = old == a ? b : a;
  CHECK(all.ask(next, "SET k new") == "+OK\r\n");
  const auto reader = all.connect(old);
  all.send(reader, "GET k\r\n");
  all.run_for(100ms);
  CHECK(all.read(reader).empty());
  all.mend();
  CHECK(all.answer_to(reader) == "$3\r\nnew\r\n");
}

TEST_CASE("RedisRaft 21: a healthy cluster never reports a missing leader") {
  three_servers all;
  const auto client = all.connect(all.follower());
  for (int n = 1; n <= 5'000; ++n) {
    all.send(client, "INCR n\r\n");
    REQUIRE(all.answer_to(client) == fmt::format(":{}\r\n", n));
    all.run_for(50ms);
  }
  CHECK(all.leaders() == 1);
}

TEST_CASE("RedisRaft 23: a write rejected with CLUSTERDOWN is never applied") {
  three_servers all;
  const auto alone = all.follower();
  all.isolate(alone);
  all.run_for(3s); // until the node has noticed the loss of its leader
  const auto answer = all.ask(alone, "SET k refused");
  CHECK(answer.starts_with("-CLUSTERDOWN"));
  all.mend();
  all.run_for(5s);
  CHECK(all.ask(alone, "GET k") == "$-1\r\n");
}

TEST_CASE("RedisRaft 25: without a leader, MULTI and DISCARD work and only EXEC fails") {
  three_servers all;
  const auto alone = all.follower();
  const auto client = all.connect(alone);
  all.isolate(alone);
  all.run_for(3s);
  all.send(client, "MULTI\r\nINCR n\r\nDISCARD\r\n");
  CHECK(all.answer_to(client, 10ms) == "+OK\r\n+QUEUED\r\n+OK\r\n");
  all.send(client, "MULTI\r\nINCR n\r\nEXEC\r\n");
  CHECK(all.answer_to(client, 10ms) == "+OK\r\n+QUEUED\r\n");
  CHECK(is_promise_or_unknown(all.answer_to(client)));
  all.mend();
  all.send(client, "PING\r\nINCR m\r\n");
  CHECK(all.answer_to(client).starts_with("+PONG\r\n"));
}

TEST_CASE("RedisRaft 44, 48, 49: a removed node rejoins with a new id from a snapshot") {
  three_servers all;
  replica_id last = c;
  for (int round = 0; round < 4; ++round) {
    for (int n = 0; n < 50; ++n)
      all.ask(a, fmt::format("APPEND k {}", n)); // enough for a snapshot
    CHECK(all.ask(a, fmt::format("TROUPE REMOVE {}", all.name_of(last))) == "+OK\r\n");
    while (all.take_removed().empty())
      all.run_for(10ms);
    const auto answer = all.ask(b, fmt::format("TROUPE JOIN again 1 {}", kv::newest_version));
    REQUIRE(answer.starts_with("*2\r\n:"));
    last = {static_cast<std::uint16_t>(std::stoul(answer.substr(5)))};
    all.add(last, "again");
    for (int waits = 0; !all.is_complete(3) && waits < 1'000; ++waits)
      all.run_for(10ms);
    REQUIRE(all.is_complete(3));
    CHECK(all.ask(last, "GET k") == all.ask(a, "GET k"));
  }
}

TEST_CASE("nodes compute checksums at the same index during writes") {
  three_servers all;
  std::set<std::uint64_t> digests;
  for (const auto* const value : {"1", "2", "1"}) {
    const auto before = all.compared(a).index;
    all.ask(a, fmt::format("SET k {}", value));
    CHECK(all.ask(b, "TROUPE CHECKSUM") == "+OK\r\n");
    for (int n = 0; n < 100; ++n)
      all.ask(c, fmt::format("APPEND more {}", n));
    all.run_for(100ms);
    CHECK(all.compared(a).index > before);
    for (const auto other : {b, c}) {
      CHECK(all.compared(other).is_comparable(all.compared(a)));
      CHECK(all.compared(other).value == all.compared(a).value);
    }
    digests.insert(all.compared(a).value);
  }
  CHECK(digests.size() == 3);
}

TEST_CASE("a restarted node recomputes its checksum") {
  three_servers all;
  all.ask(b, "TROUPE CHECKSUM");
  all.run_for(100ms);
  all.kill(c);
  all.start(c);
  all.run_for(1s);
  CHECK(all.compared(c).is_comparable(all.compared(a)));
  CHECK(all.compared(c).value == all.compared(a).value);
}

// ---- blocking commands

TEST_CASE("BLPOP delivers each job once across nodes and leader changes") {
  three_servers all;
  std::list<worker> workers;
  for (const auto id : {a, b, c, a, b, c})
    workers.emplace_back(all, id);
  std::multiset<std::string> done;
  constexpr std::size_t jobs = 60;
  const auto work = [&](duration d) {
    for (const auto end = all.now() + d; all.now() < end; all.run_for(1ms))
      for (auto& w : workers)
        w.collect(done);
  };
  for (std::size_t n = 0; n < jobs; ++n) {
    if (n % 10 == 5)
      all.ask(a, fmt::format("TROUPE TRANSFER-LEADER {}", all.name_of(all.leader() == b ? c : b)));
    CHECK(all.ask(n % 2 == 0 ? a : b, fmt::format("RPUSH jobs {}", n)).starts_with(':'));
    work(2ms);
  }
  work(1s);
  CHECK(done.size() == jobs);
  CHECK(std::set(done.begin(), done.end()).size() == jobs);

  const auto dead = all.leader();
  all.kill(dead);
  std::erase_if(workers, [&](const auto& w) { return w.server() == dead; });
  CHECK(all.ask(dead == a ? b : a, "RPUSH jobs last").starts_with(':'));
  work(1s);
  CHECK(done.count("last") == 1);
}

TEST_CASE("BRPOP on an empty list times out without appending to the log") {
  three_servers all;
  const auto before = all.committed();
  const auto client = all.connect(all.follower());
  const auto began = all.now();
  all.send(client, "BRPOP jobs 0.7\r\n");
  CHECK(all.answer_to(client) == "*-1\r\n");
  CHECK(all.now() - began >= 700ms);
  CHECK(all.now() - began < 750ms);
  CHECK(all.committed() == before);
}

TEST_CASE("published messages reach subscribers on all nodes in the same order") {
  virtual_servers all({.servers = 3});
  all.start();
  all.run_for(3s);
  std::map<replica_id, virtual_servers::client_number> listeners;
  for (const auto id : {a, b, c}) {
    listeners[id] = all.connect(id);
    all.send(listeners[id], "SUBSCRIBE news\r\n");
    CHECK(all.read(listeners[id]).ends_with(":1\r\n"));
  }
  for (const auto id : {c, a})
    all.send(all.connect(id), fmt::format("PUBLISH news {}\r\nPUBLISH news again\r\n", id.value));
  all.run_for(100ms);
  const auto told = all.read(listeners[a]);
  CHECK(std::count(told.begin(), told.end(), '*') == 4);
  CHECK(all.read(listeners[b]) == told);
  CHECK(all.read(listeners[c]) == told);
}

TEST_CASE("XREAD BLOCK wakes up for entries added through another node") {
  three_servers all;
  all.ask(b, "XADD x 1-1 field old");
  const auto reader = all.connect(a);
  all.send(reader, "XREAD BLOCK 0 STREAMS x $\r\n");
  all.run_for(2s);
  CHECK(all.read(reader).empty());
  all.ask(b, "XADD x 1-2 field new");
  all.run_for(1s);
  const auto answer = all.read(reader);
  CHECK(answer.find("new") != answer.npos);
  CHECK(answer.find("old") == answer.npos);
}

TEST_CASE("a read after a timed-out write sees later writes by other clients") {
  three_servers all;
  all.ask(a, "SET k 0");
  const auto deaf = all.leading() == c ? b : c;
  all.cut(a, deaf);
  all.cut(deaf == c ? b : c, deaf);
  const auto client = all.connect(deaf);
  all.send(client, "SET k 1\r\n"); // commits, but this node does not learn of it
  all.run_for(6s);
  CHECK(all.read(client).starts_with("-TIMEOUT"));
  CHECK(all.ask(a, "SET k 2") == "+OK\r\n");
  all.send(client, "GET k\r\n");
  all.mend();
  all.run_for(3s);
  CHECK(all.read(client) == "$1\r\n2\r\n");
}

TEST_CASE("the router bounds the reply bytes buffered for one client") {
  virtual_servers one({.answered_at_once_bytes = 50'000});
  one.start();
  const auto client = one.connect(a);
  const auto ask = [&](std::string_view commands) {
    one.send(client, commands);
    one.run_for(3s);
    return one.read(client);
  };
  ask("SETRANGE k 20000 x\r\n");
  const auto value = ask("GET k\r\n");
  CHECK(ask("GET k\r\nGET k\r\nGET k\r\n").starts_with(value + value + "-ERR This command was executed"));
  CHECK((ask("GET k\r\n") == value));
}

TEST_CASE("limits: the reply limit is local, and request limits are replicated and durable") {
  virtual_servers all({.servers = 3});
  all.start();
  all.run_for(3s);
  const auto ask = [&](replica_id node, const std::string& commands) {
    const auto client = all.connect(node);
    all.send(client, commands + "\r\n");
    all.run_for(100ms);
    return all.read(client);
  };
  CHECK(ask(a, "CONFIG SET max-reply-size 1kb\r\nTROUPE LIMITS max-request-memory 4kb") == "+OK\r\n+OK\r\n");
  CHECK(ask(b, "SETRANGE rejected 5000 x").starts_with("-ERR request exceeds max-request-memory"));
  ask(b, "SETRANGE k 2000 x");
  CHECK(ask(b, "GET k").starts_with("$2001"));
  const std::string error = "-ERR reply exceeds max-reply-size (1024 bytes); the command was executed\r\n";
  CHECK(ask(a, "MULTI\r\nGETDEL k\r\nCOMMAND\r\nINCR n\r\nEXEC")
            .ends_with("*3\r\n" + error + error + ":1\r\n"));
  ask(b, "TROUPE LIMITS max-request-memory 8kb");
  all.kill(c);
  all.start();
  all.run_for(3s);
  CHECK(ask(c, "EXISTS k rejected") == ":0\r\n");
  CHECK(ask(c, "TROUPE LIMITS").find(":8192\r\n") != std::string::npos);
}
