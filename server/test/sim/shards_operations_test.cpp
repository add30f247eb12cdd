// The commands of an operator, right and wrong.

#include "server/test/sim/shards_fixture.hpp"

namespace troupe::test::shards_operations_test {

using namespace std::chrono_literals;

namespace {

struct operated_shards : shards_fixture {
  using shards_fixture::shards_fixture;

  /// Checks that the command gets an error with the text, and changes no table, directory or move.
  void check_refused(const std::function<std::string()>& command, std::string_view text = {}) {
    const auto describe_all = [this] {
      std::vector<cluster::shard_state> states;
      for (std::size_t index = 0; index < size(); ++index) {
        states.push_back(state(index));
        for (auto& entry : states.back().directory)
          entry.as_of = {};
      }
      return states;
    };
    run_for(1s); // the statuses are current
    const auto before = describe_all();
    const auto reply = command();
    CHECK_MESSAGE(is_error(reply, text), reply);
    run_for(2s);
    CHECK((describe_all() == before));
  }
  void check_refused(std::size_t index, const std::string& command, std::string_view text = {}) {
    CAPTURE(command);
    check_refused([&] { return call(index, command); }, text);
  }
  void check_move_refused(std::string_view text) {
    check_refused([this] { return move(source, target); }, text);
  }
};

/// The third shard has no slots.
struct three_shards : operated_shards {
  three_shards() : operated_shards({.shards = 3, .owners = 2}) {}
  static constexpr std::size_t spare = 2;
};

} // namespace

TEST_CASE_FIXTURE(shards_fixture, "shards: the commands of redis-cli --cluster reshard move a slot") {
  fill();
  const auto id_of = [&](std::size_t index) {
    return std::string(testkit::wire::last_bulk(call(index, "CLUSTER MYID")));
  };
  CHECK(call(source, "CONFIG GET cluster-databases") == "*2\r\n$17\r\ncluster-databases\r\n$1\r\n1\r\n");
  CHECK(call(target, "CLUSTER SETSLOT 3300 IMPORTING " + id_of(source)) == ok);
  CHECK(call(source, "CLUSTER SETSLOT 3300 MIGRATING " + id_of(target)) == ok);
  CHECK(call(source, "CLUSTER GETKEYSINSLOT 3300 10") == "*0\r\n");
  for (const auto index : {target, source})
    CHECK(call(index, "CLUSTER SETSLOT 3300 NODE " + id_of(target)) == ok);
  CHECK(call(source, "CLUSTER SLOTS") == call(follower(target), "CLUSTER SLOTS"));
  check_filled();
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a move ends although its operator has disconnected") {
  fill();
  shard(source).sockets().disconnect(hold(move_stage::frozen).id);
  proceed();
  settle();
  CHECK(holder() == target);
}

TEST_CASE_FIXTURE(operated_shards,
                  "shards: a slot does not move to a shard that lacks a user or a function") {
  std::string setup, reason;
  SUBCASE("a user") {
    setup = "ACL SETUSER app on >secret ~* +@all";
    reason = "user";
  }
  SUBCASE("a function") {
    setup = "FUNCTION LOAD \"#!lua name=lib\\nredis.register_function('f', function() return 1 end)\"";
    reason = "function";
  }
  REQUIRE(!call(source, setup).starts_with('-'));
  check_move_refused(reason);
  REQUIRE(!call(target, setup).starts_with('-'));
  run_for(1s);
  CHECK(move(source, target) == ok);
}

TEST_CASE_FIXTURE(operated_shards,
                  "shards: the error for a slot above the size limit names slot and setting") {
  fill();
  REQUIRE(call(source, "SETRANGE {b}large 3000 x\r\nCONFIG SET max-slot-move-bytes 5000").ends_with(ok));
  check_move_refused("max-slot-move-bytes");
  check_move_refused("3300");
  CHECK(move(source, target, 3301) == ok);

  const std::string error = move(source, target);
  const auto bytes = std::stoull(error.substr(error.find("holds ") + 6));
  for (const auto limit : {bytes - 1, bytes}) {
    REQUIRE(call(source, "CONFIG SET max-slot-move-bytes " + std::to_string(limit)) == ok);
    CHECK((move(source, target) == ok) == (limit == bytes));
  }
}

TEST_CASE_FIXTURE(operated_shards, "shards: a slot does not move to a shard without room") {
  fill();
  REQUIRE(call(target, "CONFIG SET maxmemory 3000") == ok);
  check_move_refused("memory");
  check_filled();
}

TEST_CASE_FIXTURE(operated_shards, "shards: a slot does not move to a shard that is down") {
  crash_shard(target);
  run_for(5s);
  check_move_refused("");
  CHECK(call(source, "SET {b}k v") == ok);
}

TEST_CASE_FIXTURE(operated_shards, "shards: wrong commands about slots change nothing") {
  check_refused(source, "CLUSTER SETSLOT 3300 MIGRATING " + name(source));
  check_refused(source, "CLUSTER SETSLOT 3300 MIGRATING " + std::string(40, 'f'));
  check_refused(source, "CLUSTER SETSLOT 16384 MIGRATING " + name(target));
  check_refused(target, "CLUSTER SETSLOT 3300 MIGRATING " + name(source));
  check_refused(target, "CLUSTER SETSLOT 3300 NODE " + name(target));
  check_refused(target, "CLUSTER ADDSLOTS 3300");
  check_refused(source, "CLUSTER MEET 10.9.9.9 6379");
  check_refused([this] { return meet(source, source); });
}

TEST_CASE("shards: no key is served until every slot has an owner") {
  operated_shards shards({.owners = 0});
  REQUIRE(shards.call(0, "CLUSTER ADDSLOTSRANGE 0 8191") == shards.ok);
  CHECK(shards.call(0, "SET {b}k v").starts_with("-CLUSTERDOWN"));
  SUBCASE("claims that overlap do not meet") {
    REQUIRE(shards.call(1, "CLUSTER ADDSLOTSRANGE 8191 16383") == shards.ok);
    shards.check_refused([&] { return shards.meet(0, 1); }, "8191");
    shards.check_refused([&] { return shards.meet(1, 0); }, "8191");
    CHECK(shards.call(0, "SET {b}k v").starts_with("-CLUSTERDOWN"));
  }
  SUBCASE("claims that fit meet, also twice") {
    REQUIRE(shards.call(1, "CLUSTER ADDSLOTSRANGE 8192 16383") == shards.ok);
    CHECK(shards.meet(0, 1) == shards.ok);
    CHECK(shards.call(0, "SET {b}k v") == shards.ok);
    CHECK(shards.meet(1, 0) == shards.ok);
  }
}

TEST_CASE_FIXTURE(operated_shards,
                  "shards: a shard that is founded again beside the old one serves nothing") {
  REQUIRE(call(source, "SET {b}k v") == ok);
  const auto twin = start_shard(1);
  REQUIRE(call(twin, "CLUSTER ADDSLOTSRANGE 0 8191") == ok);
  check_refused([&] { return meet(twin, target); });
  check_refused([&] { return meet(target, twin); });
  CHECK(call(twin, "GET {b}k").starts_with("-CLUSTERDOWN"));
}

TEST_CASE_FIXTURE(operated_shards, "shards: a cluster without --topology sharded cannot be met") {
  const auto other = start_shard(1, {.topology = resp::topology::cluster});
  REQUIRE(call(other, "SET k v") == ok);
  check_refused([&] { return meet(source, other); });
  CHECK(call(other, "GET k") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a new shard meets one shard, and all learn of it") {
  fill();
  const auto added = start_shard(3);
  REQUIRE(meet(added, target) == ok);
  settle();
  run_for(1s);
  CHECK(move(source, added) == ok);
  check_filled();
}

TEST_CASE_FIXTURE(three_shards, "shards: a shard that has slots is not forgotten") {
  check_refused(source, "CLUSTER FORGET " + name(target), "slot");
  check_refused(source, "CLUSTER FORGET " + std::string(40, 'f'));
}

TEST_CASE("shards: a shard is not forgotten while a slot is on its way there") {
  shards_fixture shards({.shards = 3, .owners = 1});
  REQUIRE(shards.call(0, "SET {b}k v") == shards.ok);
  shards.hold(move_stage::released);
  CHECK(is_error(shards.call(2, "CLUSTER FORGET " + shards.name(1))));
  shards.proceed();
  shards.settle();
  CHECK(shards.call(1, "GET {b}k") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(three_shards, "shards: a forgotten shard stays away until it is met again") {
  REQUIRE(call(source, "SET {b}k v") == ok);
  REQUIRE(move(source, spare) == ok);
  REQUIRE(move(spare, target) == ok);
  REQUIRE(call(follower(source), "CLUSTER FORGET " + name(spare)) == ok);
  replay_all();
  for (const auto index : {source, target})
    CHECK(call(index, "CLUSTER NODES").find(name(spare)) == std::string::npos);
  CHECK(call(spare, "GET {b}k").starts_with('-'));
  CHECK(is_error(move(target, spare)));
  REQUIRE(meet(target, spare) == ok);
  settle();
  replay_all(); // with the request to leave
  settle();
  CHECK(move(target, spare) == ok);
  CHECK(call(spare, "GET {b}k") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(three_shards, "shards: a lost shard is given up by force, and replaced") {
  REQUIRE(call(source, "SET {b}k v") == ok);
  check_refused(source, "CLUSTER FORGET " + name(target) + " FORCE", "is running");
  crash_shard(target);
  run_for(5s);
  check_refused(source, "CLUSTER FORGET " + name(target));
  handovers().give_up(target);
  REQUIRE(call(source, "CLUSTER FORGET " + name(target) + " FORCE") == ok);
  run_for(1s);
  CHECK(call(source, "GET {b}k") == "$1\r\nv\r\n");
  for (const auto index : {source, spare})
    CHECK(call(index, "GET {a}k").starts_with("-CLUSTERDOWN"));

  const auto replacement = start_shard(1);
  REQUIRE(call(replacement, "CLUSTER ADDSLOTSRANGE 8192 16383") == ok);
  REQUIRE(meet(replacement, spare) == ok);
  run_for(2s);
  CHECK(call(replacement, "SET {a}k new") == ok);
  CHECK(call(source, "GET {a}k").ends_with(shard(replacement).place().client_address({0}) + "\r\n"));

  shard(target).start_all(); // it was not lost after all
  run_for(5s);
  CHECK(call(target, "SET {a}k old").starts_with('-'));
  CHECK(holder(cluster::slot_of("a")) == replacement);
}

TEST_CASE_FIXTURE(three_shards, "shards: a shard that may be alive is not given up by force") {
  const auto asked = follower(source);
  const auto nodes = shard(target).ids();
  const auto forget = [&] { return call(asked, "CLUSTER FORGET " + name(target) + " FORCE"); };
  const auto cut_off = [&](const std::function<bool(shard_machine)>& is_cut) {
    network().set_filter([is_cut](const auto& packet) {
      return !(packet.from.shard == target && is_cut(packet.to)) &&
             !(packet.to.shard == target && is_cut(packet.from));
    });
    run_for(12s);
  };
  SUBCASE("its nodes are paused") {
    for (const auto id : nodes)
      shard(target).pause(id);
    run_for(12s);
    CHECK(is_error(forget(), "not known to be stopped"));
    for (const auto id : nodes)
      shard(target).resume(id);
  }
  SUBCASE("it has a node, but no leader") {
    shard(target).crash(nodes[0]);
    shard(target).crash(nodes[1]);
    run_for(12s);
    CHECK(is_error(forget(), shard(target).name_of(nodes[2])));
  }
  SUBCASE("all its nodes restart") {
    crash_shard(target);
    run_for(2s);
    shard(target).schedule_at(now() + 4s, [&] { shard(target).start_all(); });
    CHECK(is_error(forget(), "is running"));
  }
  SUBCASE("the asked node has just started, and is not connected yet") {
    network().cut(source, target);
    network().cut(spare, target);
    shard(source).crash(asked.node);
    shard(source).start(asked.node);
    run_for(1s);
    shard(source).schedule_at(now() + 3s, [&] { network().links().heal(); });
    CHECK(is_error(forget(), "is running"));
  }
  SUBCASE("only a third shard hears it") {
    cut_off([](shard_machine node) { return node.shard == source; });
    CHECK(is_error(forget(), "other nodes hear"));
  }
  SUBCASE("only another node of the asked shard hears it") {
    cut_off([&](shard_machine node) { return node == asked || node.shard == spare; });
    CHECK(is_error(forget(), "other nodes hear"));
  }
  CHECK(state(source).find(name(target)) != nullptr);
}

TEST_CASE_FIXTURE(three_shards, "shards: giving up the target of a released slot frees the source") {
  hold(move_stage::released);
  crash_shard(target);
  proceed();
  run_for(5s);
  handovers().give_up(target);
  REQUIRE(call(source, "CLUSTER FORGET " + name(target) + " FORCE") == ok);
  CHECK(call(source, "GET {b}k").starts_with("-CLUSTERDOWN")); // the keys were deleted at the release
  CHECK(move(source, spare, 0) == ok);
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a follower moves slots back to back, and a repetition is no error") {
  const auto asked = follower(source);
  for (const auto slot : {hot_slot, cluster::hash_slot{0}, cluster::hash_slot{1}, hot_slot}) {
    CHECK(await_reply(begin_move(asked, target, slot)) == ok);
    CHECK(holder(slot) == target);
  }
  settle();
  CHECK(state(source).completed_moves == 3);
}

TEST_CASE_FIXTURE(shards_fixture, "shards: the MEET of a shard that has a node of 0.7.0 is refused") {
  const auto added = start_shard(1);
  auto version = cluster::oldest_cluster_version;
  network().set_filter([&](const auto& sent) {
    auto message = sent.message();
    auto* const request = std::get_if<cluster::meet_request>(&message);
    if (request == nullptr)
      return true;
    request->sender.version.value = version;
    auto& receiver = shard(target);
    receiver.schedule_at(now() + 1ms, [&receiver, sent, message] {
      receiver.receive(sent.to.node, sent.receiver, {sent.sender, message});
    });
    return false;
  });
  const auto reply = meet(added, target);
  CHECK_MESSAGE(reply.starts_with("-ERR A node of this shard has not been upgraded from Troupe 0.7.0"),
                reply);
  run_for(2s);
  CHECK(state(target).find(name(added)) == nullptr);
  CHECK(state(added).find(name(target)) == nullptr);
  version = cluster::oldest_peer_version;
  CHECK(meet(added, target) == ok);
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a MEET whose responses are lost completes by itself") {
  const auto added = start_shard(1);
  network().set_filter(
      [](const auto& packet) { return !std::holds_alternative<cluster::meet_response>(packet.message()); });
  CHECK(meet(added, target).starts_with("-TIMEOUT"));
  settle();
  CHECK(move(source, added) == ok);
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a MEET that times out is not reported as failing writes") {
  const auto added = start_shard(1);
  network().set_filter([added](const auto& packet) { return packet.from.shard != added; });
  const auto node = leader(source);
  REQUIRE(meet(source, added).starts_with("-TIMEOUT"));
  CHECK(call(node, "INFO raft").find("commands failed with") == std::string::npos);
  CHECK(call(node, "INFO errorstats").find("errorstat_TIMEOUT:count=1") != std::string::npos);
}

TEST_CASE_FIXTURE(three_shards, "shards: a shard that forgets itself replies OK only when another knows") {
  const auto command = "CLUSTER FORGET " + name(spare);
  network().set_filter([](const auto& packet) { return packet.from.shard != spare; });
  CHECK(call(spare, command).starts_with("-TIMEOUT"));
  proceed();
  CHECK(call(spare, command) == ok);
  CHECK((!state(source).find(name(spare)) || !state(target).find(name(spare))));
}

} // namespace troupe::test::shards_operations_test
