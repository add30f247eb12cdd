// The handover of a slot under faults. `handover_checker` also watches each of these tests.

#include "server/sim/shards/sharded_chaos.hpp"
#include "server/test/sim/shards_fixture.hpp"

namespace troupe::test::shards_handover_test {

using namespace std::chrono_literals;

namespace {

struct interrupted_moves : shards_fixture {
  /// Moves the slot back and forth. The first move is interrupted after its first entry in either log, the
  /// second after its second, and so on, until one has ended before its turn.
  void interrupt_each_step(const std::function<void(std::size_t from, std::size_t to)>& interrupt) {
    fill();
    for (std::size_t steps = 1;; ++steps) {
      CAPTURE(steps);
      const auto from = holder().value(), to = 1 - from;
      begin_move(leader(from), to);
      for (std::size_t step = 0; step < steps; ++step) {
        const auto out = state(from).outgoing;
        const auto in = state(to).incoming;
        await([&] { return state(from).outgoing != out || state(to).incoming != in; });
        if (!state(from).outgoing) {
          CHECK(steps > 6);
          return;
        }
      }
      interrupt(from, to);
      await([&] { return !state(from).outgoing && !state(to).incoming; });
      shard(from).start_all();
      shard(to).start_all();
      settle();
      check_filled();
      run_for(1s);
    }
  }
};

struct busy_shards : shards_fixture {
  /// Repeats the command without a pause until `stop`.
  testkit::task repeat(command request) {
    testkit::cluster_client client(*this,
                                   {source, replica_id{static_cast<std::uint16_t>(clients.size() % 3)}});
    while (!is_stopped) {
      client.send(request);
      const auto reply = co_await client.reply();
      CHECK_MESSAGE((!reply.empty() && !reply.starts_with('-')), reply);
      ++acknowledged[std::string(request.args().back())];
    }
  }
  void stop() {
    is_stopped = true;
    await([this] { return std::ranges::all_of(clients, &testkit::task::is_done); });
  }
  std::string expected(const std::string& key) {
    return testkit::wire::bulk(std::to_string(acknowledged[key]));
  }

  std::list<testkit::task> clients;
  std::map<std::string, int> acknowledged; ///< by the last argument
  bool is_stopped = false;
};

using packet = testkit::shard_network::packet;

/// If the packet is a status of the target, delivers a changed copy to the source and returns true.
bool replace_status(shards_fixture& shards, const packet& sent,
                    const std::function<void(cluster::shard_status&)>& change) {
  auto message = sent.message();
  auto* const status = std::get_if<cluster::shard_status>(&message);
  if (status == nullptr || sent.from.shard != shards_fixture::target)
    return false;
  change(*status);
  auto& receiver = shards.shard(shards_fixture::source);
  receiver.schedule_at(shards.now() + 1ms, [&receiver, &sent, message] {
    receiver.receive(sent.to.node, sent.receiver, {sent.sender, message});
  });
  return true;
}

constexpr std::string_view incr_script = "return redis.call('incr', KEYS[1])";

} // namespace

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a released slot is served by nobody until the target learns of it") {
  REQUIRE(call(source, "SET {b}n 1") == ok);
  hold(move_stage::released);
  network().cut(source, target);
  proceed();
  for (const auto end = now() + 60s; now() < end; run_for(5s)) {
    CHECK(call(source, "INCR {b}n").starts_with("-CLUSTERDOWN"));
    CHECK(call(target, "INCR {b}n").starts_with('-'));
  }
  network().links().heal();
  settle();
  CHECK(call(target, "INCR {b}n") == ":2\r\n");
  CHECK(state(source).cancelled_moves == 0);
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a source that misses the acquisition does not serve again") {
  REQUIRE(call(source, "SET {b}n 1") == ok);
  hold(move_stage::released);
  network().links().cut_one_way(network().endpoint(target), network().endpoint(source));
  proceed();
  run_for(20s);
  CHECK(call(target, "INCR {b}n") == ":2\r\n");
  CHECK(call(source, "INCR {b}n").starts_with('-'));
  network().links().heal();
  settle();
  CHECK(call(target, "INCR {b}n") == ":3\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a move that stalls before its release is cancelled") {
  fill();
  for (const auto stage : {move_stage::copying, move_stage::frozen, move_stage::complete}) {
    CAPTURE(static_cast<int>(stage));
    const auto mover = hold(stage);
    CHECK(is_error(await_reply(mover)));
    check_filled();
    proceed();
    settle();
    CHECK(holder() == source);
    run_for(1s);
  }
  CHECK(move(source, target) == ok);
  check_filled();
}

TEST_CASE_FIXTURE(interrupted_moves, "shards: a move ends by itself after a crash at any step") {
  const auto restart = [this](std::size_t index) {
    crash_shard(index);
    run_for(200ms);
    shard(index).start_all();
  };
  SUBCASE("of the source's leader") {
    interrupt_each_step([&](std::size_t from, std::size_t) { shard(from).crash_leader(); });
  }
  SUBCASE("of the target's leader") {
    interrupt_each_step([&](std::size_t, std::size_t to) { shard(to).crash_leader(); });
  }
  SUBCASE("of the source") {
    interrupt_each_step([&](std::size_t from, std::size_t) { restart(from); });
  }
  SUBCASE("of the target") {
    interrupt_each_step([&](std::size_t, std::size_t to) { restart(to); });
  }
}

// The replay of each shard compares the checksums of the restarted nodes.
TEST_CASE_FIXTURE(interrupted_moves, "shards: a snapshot at any step of a move keeps its state") {
  bool restarts_source = false;
  SUBCASE("at the source") { restarts_source = true; }
  SUBCASE("at the target") { restarts_source = false; }
  interrupt_each_step([&](std::size_t from, std::size_t to) {
    const auto index = restarts_source ? from : to;
    network().cut(from, to);
    run_for(10ms);
    for (const auto id : shard(index).ids())
      REQUIRE(call({index, id}, "SAVE") == ok);
    crash_shard(index);
    shard(index).start_all();
    network().links().heal();
  });
  settle();
  const auto moves = handovers().completed_moves();
  replay_all();
  settle();
  CHECK(handovers().completed_moves() == moves);
  check_filled();
}

TEST_CASE("shards: a leader that reloads while it imports chunks can import again") {
  shards_fixture shards({.replicas = 1});
  shards.fill();
  auto& importer = shards.shard(shards_fixture::target);
  const auto node = importer.ids().front();
  importer.set_storage_latency(node, 50ms);
  const auto mover = shards.begin_move(shards.leader(shards_fixture::source), shards_fixture::target);
  shards.await([&] { return shards.state(shards_fixture::target).incoming.has_value(); });
  importer.memory_of(node).is_fragmented = true;
  shards.await([&] { return !importer.memory_of(node).is_fragmented; });
  shards.await_reply(mover);
  shards.settle();
  if (shards.holder() == shards_fixture::source)
    CHECK(shards.move(shards_fixture::source, shards_fixture::target) == shards_fixture::ok);
  shards.check_filled();
}

TEST_CASE_FIXTURE(shards_fixture, "shards: old statuses and chunks do not undo a later write") {
  fill();
  REQUIRE(call(source, "SET {b}k old") == ok);
  REQUIRE(move(source, target) == ok);
  REQUIRE(call(target, "SET {b}k new") == ok);
  SUBCASE("at the target") {}
  SUBCASE("after the target has restarted") {
    crash_shard(target);
    shard(target).start_all();
    leader(target);
  }
  SUBCASE("after a move back") { REQUIRE(move(target, source) == ok); }
  const auto owner = holder().value();
  replay_all();
  settle();
  CHECK(call(owner, "GET {b}k") == "$3\r\nnew\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: the chunks of a cancelled move do not complete the next one") {
  REQUIRE(call(source, "SET {b}k old") == ok);
  REQUIRE(is_error(await_reply(hold(move_stage::complete))));
  proceed();
  settle();
  run_for(1s);
  REQUIRE(call(source, "SET {b}k new") == ok);
  const auto old_packets = network().sent().size();
  hold(move_stage::frozen);
  proceed();
  for (std::size_t i = 0; i < old_packets; ++i)
    network().replay(network().sent()[i]);
  settle();
  CHECK(call(holder().value(), "GET {b}k") == "$3\r\nnew\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a write that reaches the log after the freeze has no effect") {
  std::string write;
  SUBCASE("a command") { write = "INCR {b}n"; }
  SUBCASE("a script") { write = fmt::format("EVAL \"{}\" 1 {{b}}n", incr_script); }
  REQUIRE(call(source, "SET {b}n 1") == ok);
  const auto slow = follower(source);
  shard(source).internals().at(slow.node).stall(testkit::node_thread::raft); // with the actor that forwards
  const auto writer = submit(slow, write);
  hold(move_stage::complete);
  shard(source).internals().at(slow.node).end_stall(testkit::node_thread::raft);
  run_for(100ms);
  CHECK(read(writer) == "");
  proceed();
  CHECK(await_reply(writer) == moved_to(target));
  CHECK(call(target, write) == ":2\r\n");
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a follower that has slept through a move does not serve the old value") {
  REQUIRE(call(source, "SET {b}k old") == ok);
  run_for(20ms);
  const auto sleeper = follower(source);
  shard(source).pause(sleeper.node);
  REQUIRE(move(source, target) == ok);
  REQUIRE(call(target, "SET {b}k new") == ok);
  const auto reader = submit(sleeper, "GET {b}k");
  shard(source).resume(sleeper.node);
  CHECK(await_reply(reader) == moved_to(target));
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a deposed leader does not serve a slot that its successor has moved") {
  REQUIRE(call(source, "SET {b}k old") == ok);
  const auto deposed = leader(source);
  shard(source).pause(deposed.node);
  shard(source).isolate({deposed.node});
  await([&] { return leader(source) != deposed; });
  run_for(1s);
  REQUIRE(move(source, target) == ok);
  REQUIRE(call(target, "SET {b}k new") == ok);
  const auto reader = submit(deposed, "GET {b}k");
  shard(source).resume(deposed.node);
  CHECK(await_reply(reader).starts_with('-'));
  CHECK(call(target, "GET {b}k") == "$3\r\nnew\r\n");
}

TEST_CASE_FIXTURE(busy_shards, "shards: a move ends although the slot changes faster than it is copied") {
  fill();
  for (const auto* const key : {"{b}p", "{b}q", "{b}r"}) {
    clients.push_back(
        repeat({"SET", key, std::string(chunk_bytes, 'v') + random_source(1, 0).hex_string(900)}));
    clients.push_back(repeat({"INCR", "{b}n"}));
  }
  run_for(10ms);
  CHECK(move(source, target) == ok);
  stop();
  CHECK(call(target, "GET {b}n") == expected("{b}n"));
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a move outlasts its timeout while a large value keeps changing") {
  REQUIRE(call(source, "SETRANGE {b}large 100000 x") == ":100001\r\n");
  for (const auto id : shard(target).ids())
    shard(target).set_storage_latency(id, 150ms);
  const auto mover = begin_move(leader(source), target);
  std::string length;
  while (!state(source).outgoing || state(source).outgoing->phase == cluster::move_phase::copying) {
    REQUIRE(state(source).cancelled_moves == 0);
    if (const auto reply = call(source, "APPEND {b}large x"); reply.starts_with(':'))
      length = reply;
    else
      break;
    run_for(200ms);
  }
  CHECK(await_reply(mover) == ok);
  CHECK(call(target, "STRLEN {b}large") == length);
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a move waits for a target that has chunks to apply") {
  fill();
  const auto mover = hold(move_stage::copying);
  network().set_filter([this](const packet& sent) {
    const auto set_importing = [](cluster::shard_status& status) { status.is_importing.value = true; };
    return !std::holds_alternative<cluster::slot_chunk>(sent.message()) &&
           !replace_status(*this, sent, set_importing);
  });
  run_for(8500ms);
  REQUIRE(state(source).cancelled_moves == 0);
  for (const auto id : shard(target).ids())
    shard(target).set_storage_latency(id, 300ms);
  bool has_reported_importing = false;
  network().set_filter([&](const packet& sent) {
    const auto message = sent.message();
    const auto* const status = std::get_if<cluster::shard_status>(&message);
    has_reported_importing |= status != nullptr && status->is_importing.value;
    return true;
  });
  CHECK(await_reply(mover) == ok);
  CHECK(has_reported_importing);
  proceed();
  check_filled();
}

TEST_CASE_FIXTURE(shards_fixture, "shards: no slot moves to or from a shard that has a node of 0.7.0") {
  fill();
  for (const auto& [from, to] : {std::pair(source, target), std::pair(target, source)}) {
    network().set_filter([&](const packet& sent) {
      return !replace_status(*this, sent, [](cluster::shard_status& status) {
        status.version.value = cluster::oldest_cluster_version;
      });
    });
    run_for(2s);
    const auto reply = move(from, to);
    CHECK_MESSAGE(is_error(reply, "stop them all and start them with this version"), reply);
    proceed();
    run_for(2s);
    CHECK(move(from, to) == ok);
  }
  check_filled();
}

// While scripts are waiting, the leader tries every write before it proposes it, and reverts it.
TEST_CASE_FIXTURE(busy_shards, "shards: the entries of a move may wait in one batch with scripts") {
  fill();
  for (const auto* const key : {"{b}n", "{b}n", "{c}n", "{a}n"}) // the last two stay at each of the shards
    clients.push_back(repeat({"EVAL", incr_script, "1", key}));
  CHECK(move(source, target) == ok);
  CHECK(move(target, source) == ok);
  stop();
  check_filled();
  CHECK(call(source, "GET {b}n") == expected("{b}n"));
  CHECK(call(source, "GET {c}n") == expected("{c}n"));
  CHECK(call(target, "GET {a}n") == expected("{a}n"));
}

TEST_CASE_FIXTURE(shards_fixture, "shards: the first and the last slot move in opposite directions at once") {
  const std::string first = "06S", last = "6ZJ";
  REQUIRE(cluster::slot_of(first) == 0);
  REQUIRE(cluster::slot_of(last) == 16383);
  REQUIRE(call(source, "SET " + first + " a") == ok);
  REQUIRE(call(target, "SET " + last + " z") == ok);
  const auto forth = begin_move(follower(source), target, 0);
  const auto back = begin_move(follower(target), source, 16383);
  CHECK(await_reply(forth) == ok);
  CHECK(await_reply(back) == ok);
  CHECK(call(target, "GET " + first) == "$1\r\na\r\n");
  CHECK(call(source, "GET " + last) == "$1\r\nz\r\n");
}

TEST_CASE("shards: two sources that move to one target at once do not mix their keys") {
  shards_fixture shards({.shards = 3, .owners = 3});
  shards.fill();
  REQUIRE(shards.call(2, "SET {a}k v") == shards.ok);
  const auto first = shards.begin_move(shards.leader(0), 1);
  const auto second = shards.begin_move(shards.leader(2), 1, cluster::slot_of("a"));
  const bool has_first_moved = shards.await_reply(first) == shards.ok;
  const bool has_second_moved = shards.await_reply(second) == shards.ok;
  CHECK((has_first_moved || has_second_moved));
  shards.settle();
  shards.check_filled();
  CHECK(shards.call(has_second_moved ? 1 : 2, "GET {a}k") == "$1\r\nv\r\n");
}

TEST_CASE("shards: a source ends its move although the slot has moved on before it hears of the target") {
  shards_fixture shards({.shards = 3, .owners = 3});
  REQUIRE(shards.call(0, "SET {b}k v") == shards.ok);
  shards.hold(move_stage::released);
  shards.network().set_filter([](const auto& packet) { return packet.to.shard != 0; });
  shards.await([&] { return shards.holder() == 1U; });
  shards.run_for(20ms);
  REQUIRE(shards.move(1, 2) == shards.ok);
  shards.proceed();
  shards.settle();
  CHECK(shards.call(0, "GET {b}k") == shards.moved_to(2));
}

TEST_CASE("chaos: invariants hold for shards, and runs are deterministic") {
  std::uint64_t moves = 0;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    INFO("troupe-server-tools chaos --shards 3 --runs 1 --seed ", seed);
    const auto plan = testkit::chaos::generate_sharded_schedule(seed, 3);
    const auto run = run_schedule(plan);
    CHECK(run.violations == std::vector<std::string>());
    if (seed % 4 == 0)
      CHECK(run_schedule(plan, [](instant, const std::string&) {}).hash == run.hash);
    moves += run.completed_moves;
  }
  CHECK(moves > 8);
}

} // namespace troupe::test::shards_handover_test
