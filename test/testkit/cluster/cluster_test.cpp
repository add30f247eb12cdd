#include "testkit/cluster/cluster.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

const std::vector<std::string> none;

} // namespace

TEST_CASE("cluster: writes are readable after failover") {
  for (std::size_t replicas : {1u, 2u, 3u, 5u, 21u}) {
    cluster c({.replicas = replicas, .seed = replicas});
    REQUIRE(c.elect() != nobody);
    CHECK(c.put("colour", "blue"));
    if (replicas > 2) {
      CHECK(c.crash_leader() != nobody);
      CHECK(c.get("colour") == "blue");
    }
    CHECK(c.ask_and_wait(command{"APPEND", "colour", "ish"}).has_value());
    CHECK(c.get("colour") == "blueish");
    CHECK(c.ask_and_wait(command{"SET", "colour", "green", "IFEQ", "red", "GET"}).value() ==
          "$7\r\nblueish\r\n");
    CHECK(c.verify() == none);
  }
}

TEST_CASE("cluster: a request is retried until it completes, and applied once") {
  cluster c({.replicas = 3, .seed = 4, .client_network = {.loss = 0.5, .repeat = 0.3}});
  c.elect();
  for (int i = 0; i < 50; ++i)
    CHECK(c.ask_and_wait(command{"APPEND", "key", "x"}, 5min).has_value());
  CHECK(c.get("key") == std::string(50, 'x'));
  std::size_t attempts = 0;
  for (const auto& r : c.requests())
    attempts += r.attempts;
  CHECK(attempts > 80);
  CHECK(c.verify() == none);
}

TEST_CASE("cluster: a leader behind a one-way partition is replaced, in either direction") {
  for (const bool deaf : {false, true}) {
    cluster c({.replicas = 3, .seed = 5});
    const auto first = c.elect();
    CHECK(c.put("k", "1"));
    for (auto id : c.ids())
      if (id != first)
        deaf ? c.network().cut_one_way(id, first) : c.network().cut_one_way(first, id);
    c.run_for(10s);
    const auto second = c.elect();
    CHECK(second != nobody);
    CHECK(second != first);
    CHECK(c.put("k", "2"));
    c.heal();
    c.run_for(3s);
    CHECK(c.value(first, "k") == "2");
    CHECK(c.verify() == none);
  }
}

TEST_CASE("cluster: duplicated, delayed and reordered messages are tolerated") {
  cluster c({.replicas = 3,
             .seed = 6,
             .network = {.loss = 0.1, .repeat = 0.5, .jitter = 3ms, .late = 0.2, .late_by = 2s},
             .client_network = {.repeat = 0.5, .jitter = 30ms}});
  c.elect();
  for (int i = 0; i < 200; ++i)
    CHECK(c.ask_and_wait(command{"APPEND", "key", "x"}).has_value());
  CHECK(c.get("key") == std::string(200, 'x'));
  CHECK(c.verify() == none);
}

TEST_CASE("cluster: limited bandwidth delays large messages") {
  cluster c({.replicas = 3, .seed = 7, .network = {.bandwidth = 100'000}});
  c.elect();
  const auto before = c.now();
  CHECK(c.put("key", std::string(30'000, 'x')));
  // The reply has to wait until a follower has received the whole value.
  CHECK(c.now() - before > 300ms);
  CHECK(c.verify() == none);
}

TEST_CASE("cluster: held messages are only delivered manually") {
  cluster c({.replicas = 3, .seed = 8});
  const auto leader = c.elect();
  c.network().hold(true);
  const auto n = c.ask(command{"SET", "k", "v"}, first_client, leader);
  CHECK(c.network().held().size() == 1);
  const auto m = c.network().take(c.network().held().front().number);
  CHECK(m.to == leader);
  c.deliver(m.to, m.bytes, c.now());
  c.run_for(1ms);
  CHECK_FALSE(c.request(n).answered);
  CHECK_FALSE(c.network().held().empty());
}

TEST_CASE("cluster: a paused replica drops messages when its socket buffer is full") {
  cluster c({.replicas = 3, .seed = 9});
  const auto leader = c.elect();
  c.pause(leader);
  std::vector<request_number> asked;
  const manners patient{.repeat_after = 0s};
  for (int i = 0; i < 30; ++i)
    asked.push_back(c.ask(command{"SET", fmt::format("k{}", i), std::string(10'000, 'x')}, first_client,
                          leader, patient));
  c.run_for(100ms);
  c.resume(leader);
  c.run_for(1s);
  std::size_t answered = 0;
  for (auto n : asked)
    answered += c.request(n).answered ? 1 : 0;
  CHECK(answered == 21); // 21 messages of just over 10,000 bytes fit in 212,992
  CHECK(c.verify() == none);
}

TEST_CASE("cluster: clock drift within the lease margin is safe") {
  // A 900 ms lease and 1,000 ms of leader stickiness allow 10 % of relative drift.
  cluster c({.replicas = 3, .seed = 10, .clock_rates = {950'000, 1'000'000, 1'050'000}});
  for (int round = 0; round < 20; ++round) {
    const auto leader = c.elect();
    REQUIRE(leader != nobody);
    CHECK(c.put("k", std::to_string(round)));
    c.isolate({leader});
    const auto n = c.ask(command{"GET", "k"}, first_client, leader, {.repeat_after = 0s});
    c.run_for(4s);
    CHECK(c.put("k", "next"));
    c.heal();
    c.run_for(1s);
    if (c.request(n).answered)
      CHECK(c.request(n).answer->value == std::to_string(round));
  }
  CHECK(c.verify() == none);
}

TEST_CASE("cluster: the lease checker detects drift beyond the lease margin") {
  cluster c({.replicas = 3, .seed = 11});
  const auto leader = c.elect();
  CHECK(c.put("k", "old"));
  c.set_clock_rate(leader, 100'000); // at a tenth of the true rate, the lease lasts 9 s
  c.isolate({leader});
  c.run_for(4s);
  CHECK(c.put("k", "new"));
  const auto n = c.ask(command{"GET", "k"}, {0xC009}, leader, {.repeat_after = 0s});
  c.run_for(10ms);
  REQUIRE(c.request(n).answered);
  CHECK(c.request(n).answer->value == "old");
  const auto broken = c.verify();
  REQUIRE(broken.size() >= 2);
  CHECK(broken.front().find("one lease holder at a time") == 0);
  CHECK(broken.back().find("linearizable reads") == 0);
}

TEST_CASE("cluster: runs are deterministic for a seed") {
  const auto play = [](std::uint64_t seed) {
    cluster c({.replicas = 5, .seed = seed, .network = {.loss = 0.2, .repeat = 0.1, .jitter = 1ms}});
    c.put("a", "1");
    c.crash_leader();
    c.put("b", "2");
    return std::pair(c.now(), c.steps());
  };
  CHECK(play(1) == play(1));
  CHECK(play(1) != play(2));
}
