// What clients see while slots move.

#include "server/test/sim/shards_fixture.hpp"

namespace troupe::test::shards_clients_test {

using namespace std::chrono_literals;

namespace {

/// A follower of the source that learns of the move from its log, or from a snapshot.
struct watched_move : shards_fixture {
  void move_away() {
    SUBCASE("through the log") {}
    SUBCASE("through a snapshot") { needs_snapshot = true; }
    run_for(100ms);
    auto& nodes = shard(source);
    if (needs_snapshot)
      nodes.isolate({watcher.node});
    REQUIRE(move(source, target) == ok);
    if (!needs_snapshot)
      return;
    const log_index released{nodes.internals().committed().size()};
    for (int i = 0; i < 40; ++i) // the leader keeps some of its log behind a snapshot
      REQUIRE(call(source, "SET {c}k " + std::string(2'000, 'v')) == ok);
    REQUIRE(call(source, "SAVE") == ok);
    nodes.heal();
    settle();
    REQUIRE(nodes.may_have_skipped(watcher.node, released));
  }

  const shard_machine watcher = follower(source);
  bool needs_snapshot = false;
};

bool contains_text(std::string_view reply, std::string_view text) { return reply.find(text) != reply.npos; }

} // namespace

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a foreign key gets MOVED, and keys of several slots get CROSSSLOT") {
  for (const auto node : {leader(target), follower(target)}) {
    CHECK(call(node, "GET {b}k") == moved_to(source));
    CHECK(call(node, "SET {b}k v") == moved_to(source));
    CHECK(call(node, "BLPOP {b}k 0") == moved_to(source));
    CHECK(call(node, "MSET a 1 d 2").starts_with("-CROSSSLOT")); // both slots are this shard's
  }
  CHECK(call(target, "DBSIZE") == ":0\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: replies for a frozen slot wait for the end of the move") {
  REQUIRE(call(source, "SET {b}n 1") == ok);
  hold(move_stage::frozen);
  const auto reader = submit(follower(source), "GET {b}n\r\nPING");
  const auto writer = submit(leader(source), "INCR {b}n");
  CHECK(call(source, "SET {c}k v") == ok); // other slots are served
  run_for(100ms);
  CHECK(read(reader) + read(writer) == "");
  auto owner = source;
  SUBCASE("a cancellation") {}
  SUBCASE("a handover") {
    owner = target;
    proceed();
  }
  CHECK(await_reply(reader, 2) == moved_to(owner) + "+PONG\r\n");
  CHECK(await_reply(writer) == moved_to(owner));
  CHECK(call(owner, "GET {b}n") == "$1\r\n1\r\n");
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a transaction that was queued before a move has no effect after it") {
  const auto client = submit(follower(source), "MULTI\r\nINCR {b}n\r\nPUBLISH channel lost");
  REQUIRE(await_reply(client, 3) == "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
  REQUIRE(move(source, target) == ok);
  send(client, "EXEC");
  CHECK(await_reply(client) == moved_to(target));
  CHECK(call(target, "EXISTS {b}n") == ":0\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a script that reaches a moved slot is rolled back") {
  REQUIRE(move(source, target) == ok);
  CHECK(
      call(source, "EVAL \"redis.call('set', '{c}k', 1) redis.pcall('set', '{b}k', 1)\" 0").starts_with('-'));
  CHECK(call(source, "DBSIZE") == ":0\r\n");
}

TEST_CASE_FIXTURE(watched_move, "shards: a move ends the commands that are blocked on its slot") {
  const auto popper = submit(watcher, "BLPOP {b}q 0");
  const auto reader = submit(watcher, "XREAD BLOCK 0 STREAMS {b}s $");
  const auto bystander = submit(watcher, "BLPOP {c}q 0");
  move_away();
  CHECK(await_reply(popper) == moved_to(target));
  CHECK(await_reply(reader) == moved_to(target));
  CHECK(read(bystander) == "");
}

TEST_CASE_FIXTURE(watched_move, "shards: a move ends the subscriptions to the shard channels of its slot") {
  const auto subscriber = submit(watcher, "SSUBSCRIBE {b}news");
  const auto bystander = submit(watcher, "SSUBSCRIBE {c}news");
  await_reply(subscriber);
  await_reply(bystander);
  move_away();
  if (needs_snapshot) // the node has missed messages, so it disconnects all subscribers
    CHECK(!shard(source).sockets().is_connected(subscriber.id));
  else
    CHECK(await_reply(subscriber) == "*3\r\n$12\r\nsunsubscribe\r\n$7\r\n{b}news\r\n:0\r\n");
  CHECK(read(bystander) == "");
  CHECK(call(watcher, "SSUBSCRIBE {b}news") == moved_to(target));
  CHECK(call(watcher, "SPUBLISH {b}news late") == moved_to(target));
}

TEST_CASE_FIXTURE(watched_move, "shards: a move invalidates a tracked key that does not exist") {
  const auto cache = submit(watcher, "HELLO 3\r\nCLIENT TRACKING ON\r\nGET {b}absent");
  await_reply(cache, 3);
  move_away();
  REQUIRE(call(target, "SET {b}absent v") == ok);
  CHECK(contains_text(await_reply(cache), "invalidate"));
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a watched key that changes at another shard aborts the transaction") {
  std::string change;
  SUBCASE("it is absent before and after") { change = "SET {b}k 1\r\nDEL {b}k"; }
  SUBCASE("it has the same value before and after") {
    REQUIRE(call(source, "SET {b}k 1") == ok);
    change = "INCR {b}k\r\nDECR {b}k";
  }
  const auto client = submit(follower(source), "WATCH {b}k");
  REQUIRE(await_reply(client) == ok);
  REQUIRE(move(source, target) == ok);
  REQUIRE(!call(target, change).starts_with('-'));
  REQUIRE(move(target, source) == ok);
  send(client, "MULTI\r\nSET {b}k 2\r\nEXEC");
  CHECK(await_reply(client, 3) == "+OK\r\n+QUEUED\r\n*-1\r\n");
}

TEST_CASE("shards: a message reaches every shard once and in order, also after restarts and replays") {
  shards_fixture shards({.shards = 3, .owners = 3});
  std::vector<shards_fixture::connection> subscribers;
  const auto subscribe = [&](std::size_t index) {
    const auto client = shards.submit(shards.follower(index), "SUBSCRIBE c");
    shards.await_reply(client);
    return client;
  };
  const auto message = [](char text) {
    return fmt::format("*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n{}\r\n", text);
  };
  for (std::size_t index = 0; index < shards.size(); ++index)
    subscribers.push_back(subscribe(index));
  shards.call(shards.follower(0), "PUBLISH c 1\r\nPUBLISH c 2");
  shards.run_for(100ms);
  for (const auto subscriber : subscribers)
    CHECK(shards.read(subscriber) == message('1') + message('2'));
  for (const std::size_t index : {0U, 1U}) {
    shards.crash_shard(index);
    shards.shard(index).start_all();
    subscribers[index] = subscribe(index);
  }
  shards.run_for(2s);
  for (const auto subscriber : {subscribers[0], subscribers[1]})
    shards.read(subscriber); // a restarted node may have been applying its own log
  shards.replay_all();
  shards.call(0, "PUBLISH c 3");
  shards.run_for(100ms);
  for (const auto subscriber : subscribers)
    CHECK(shards.read(subscriber) == message('3'));
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: two seconds after a leader's crash, other shards name a live node") {
  const auto crashed = leader(source);
  SUBCASE("its process ends") { shard(source).crash(crashed.node); }
  SUBCASE("it loses power") { shard(source).power_off(crashed.node); }
  run_for(2s);
  const auto host = shard(source).place().host_of(leader(source).node);
  for (const auto node : {leader(target), follower(target)}) {
    CHECK(call(node, "GET {b}k") == moved_to(source));
    const auto slots = call(node, "CLUSTER SLOTS");
    CHECK(slots.find(host) == slots.find(shard(source).place().subnet())); // the first node is the master
  }
}

TEST_CASE("shards: shards of one node that know no address of their own redirect to each other") {
  shards_fixture shards({.shards = 3, .owners = 3, .replicas = 1});
  CHECK(shards.call(2, "GET {b}k") == shards.moved_to(0));
  REQUIRE(shards.move(0, 1) == shards.ok);
  CHECK(shards.call(2, "GET {b}k") == shards.moved_to(1));
  CHECK(shards.move(1, 2) == shards.ok);
}

} // namespace troupe::test::shards_clients_test
