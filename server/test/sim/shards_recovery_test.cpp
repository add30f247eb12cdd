// The procedures of "Replace a lost shard" in server/docs/shards.md, at each step of a move.

#include "server/test/sim/shards_fixture.hpp"

namespace troupe::test::shards_recovery_test {

using namespace std::chrono_literals;

namespace {

/// The third shard has no slots. One node per shard is enough, because whole shards fail.
struct lossy_shards : shards_fixture {
  lossy_shards() : shards_fixture({.shards = 3, .owners = 2, .replicas = 1}) { fill(); }
  static constexpr std::size_t spare = 2;

  void lose(std::size_t index) {
    lose_shard(index);
    proceed();
    run_for(2s);
  }
  void forget(std::size_t asked, std::size_t lost) {
    REQUIRE(call(asked, "CLUSTER FORGET " + name(lost) + " FORCE") == ok);
  }
  std::size_t restore(const std::shared_ptr<const testkit::restored_backup>& backup) {
    const auto index = restore_shard(backup, shard(source).settings());
    run_for(2s);
    return index;
  }
  std::size_t replace(std::size_t lost) {
    const auto restored = restore(back_up(lost));
    REQUIRE(meet(restored, spare) == ok);
    return restored;
  }
  /// Leaves the target with a complete copy, which lacks a later write.
  void cancel_unheard() {
    hold(move_stage::complete);
    network().cut(source, target);
    await([&] { return !state(source).outgoing; });
    REQUIRE(call(source, "SET {b}later v") == ok);
  }
  bool reports(std::size_t index, std::string_view text) {
    return call(index, "INFO raft").find(text) != std::string::npos;
  }
};

constexpr std::array stages{move_stage::copying, move_stage::frozen, move_stage::complete,
                            move_stage::released};

} // namespace

TEST_CASE("shards: no key is lost with a shard whose directory survives, at any step of a move") {
  for (const auto stage : stages)
    for (const auto lost : {lossy_shards::source, lossy_shards::target}) {
      CAPTURE(static_cast<int>(stage));
      CAPTURE(lost);
      lossy_shards shards;
      shards.hold(stage);
      shards.lose(lost);
      shards.forget(shards.spare, lost);
      shards.run_for(1s);
      shards.forget(1 - lost, lost); // it has heard of that, and agrees
      shards.replace(lost);
      shards.settle();
      shards.check_filled();
    }
}

TEST_CASE("shards: no key is lost if both ends of a move are restored") {
  for (const auto stage : stages) {
    CAPTURE(static_cast<int>(stage));
    lossy_shards shards;
    shards.hold(stage);
    for (const auto index : {shards.source, shards.target, shards.spare})
      shards.lose_shard(index);
    shards.proceed();
    const auto first = shards.restore(shards.back_up(shards.source));
    REQUIRE(shards.meet(first, shards.restore(shards.back_up(shards.target))) == shards.ok);
    shards.settle();
    shards.check_filled();
  }
}

TEST_CASE_FIXTURE(lossy_shards, "shards: a removed target that comes back keeps the last copy") {
  hold(move_stage::released);
  lose(target);
  forget(source, target);
  shard(target).start_all();
  await([&] { return state(target).has_left; });
  run_for(2s);
  CHECK(reports(target, "raft_health:unavailable"));
  lose(target);
  replace(target);
  settle();
  check_filled();
}

TEST_CASE_FIXTURE(lossy_shards, "shards: a kept copy is not served if its move was cancelled") {
  cancel_unheard();
  lose(source);
  network().links().heal();
  forget(target, source);
  run_for(2s);
  CHECK(call(target, "GET {b}1").starts_with("-CLUSTERDOWN"));
  const auto restored = replace(source);
  settle();
  CHECK(call(restored, "GET {b}later") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(lossy_shards, "shards: only the operator decides on a copy whose release is not proven") {
  const auto old_backup = back_up(source);
  REQUIRE(call(source, "SET {b}later v") == ok);
  hold(move_stage::released);
  const auto accept = "CLUSTER SETSLOT 3300 NODE " + name(target) + " FORCE";
  CHECK(is_error(call(target, accept), "keeps no copy"));
  lose(source);
  forget(target, source);
  shard(target).crash({0}); // the copy is durable
  shard(target).start({0});
  run_for(15s);
  CHECK(call(target, "GET {b}later").starts_with("-CLUSTERDOWN"));
  CHECK(reports(target, "keeps a copy of slot 3300"));
  CHECK(is_error(call(spare, accept)));
  SUBCASE("without the source's data, it can be served") {
    CHECK(call(target, accept) == ok);
    CHECK(call(target, "GET {b}later") == "$1\r\nv\r\n");
  }
  SUBCASE("an older backup does not displace it") {
    const auto restored = restore(old_backup);
    REQUIRE(meet(restored, spare) == ok);
    run_for(5s);
    CHECK(holder() == restored);
    CHECK(is_error(call(target, accept), "owns slot 3300"));
    CHECK(is_error(move(restored, target), "keeps a copy"));
    const auto aside = restore(back_up(target));
    CHECK(call(aside, "CLUSTER SETSLOT 3300 NODE " + name(aside) + " FORCE") == ok);
    CHECK(call(aside, "CLUSTER COUNTKEYSINSLOT 3300") == ":6\r\n");
    lose_shard(aside);
    CHECK(call(target, "CLUSTER SETSLOT 3300 STABLE FORCE") == ok);
    settle();
  }
}

TEST_CASE_FIXTURE(lossy_shards, "shards: a restored copy is kept when its slot is given to another shard") {
  hold(move_stage::released);
  const auto lagging = back_up(target);
  proceed();
  settle();
  lose(target);
  forget(source, target);
  const auto restored = restore(lagging);
  REQUIRE(meet(restored, spare) == ok);
  const auto extra = start_shard(1);
  REQUIRE(call(extra, "CLUSTER ADDSLOTS 3300") == ok);
  REQUIRE(meet(extra, source) == ok);
  run_for(5s);
  CHECK(reports(restored, "keeps a copy of slot 3300"));
}

TEST_CASE_FIXTURE(lossy_shards,
                  "shards: FORGET FORCE waits for a shard that has just stopped, unless it is interrupted") {
  const auto asked = leader(source);
  const auto lost = name(target);
  lose_shard(target);
  const auto client = submit(asked, "CLUSTER FORGET " + lost + " FORCE");
  run_for(2s);
  SUBCASE("it waits") { CHECK(await_reply(client) == ok); }
  SUBCASE("it is interrupted") {
    shard(source).sockets().disconnect(client.id);
    run_for(30s);
    CHECK(state(source).find(lost) != nullptr);
  }
}

TEST_CASE_FIXTURE(lossy_shards, "shards: two shards that have claimed the same slots stop serving them") {
  lose(source);
  forget(target, source);
  run_for(1s);
  network().cut(target, spare);
  const auto first = start_shard(1), second = start_shard(1);
  network().cut(first, second);
  network().cut(first, spare);
  network().cut(second, target);
  handovers().give_up(second); // the checker would report that both hold the slots
  for (const auto& [claimant, met] : {std::pair(first, target), std::pair(second, spare)}) {
    REQUIRE(call(claimant, "CLUSTER ADDSLOTSRANGE 0 8191") == ok);
    REQUIRE(meet(claimant, met) == ok);
    REQUIRE(call(claimant, "SET {b}k v") == ok);
  }
  network().links().heal();
  run_for(3s);
  for (const auto claimant : {first, second}) {
    CHECK(call(claimant, "SET {b}k other").starts_with("-CLUSTERDOWN"));
    CHECK(reports(claimant, "claims 8192 hash slots of this shard too"));
    CHECK(reports(claimant, "raft_health:unavailable"));
  }
  lose(second);
  forget(spare, second);
  settle();
  CHECK(call(first, "GET {b}k") == "$1\r\nv\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: a node without a quorum never reports that it has no slots") {
  crash_shard(source);
  shard(source).start({0});
  run_for(3s);
  const auto slots = call({source, {0}}, "CLUSTER SLOTS");
  CHECK_MESSAGE((slots.starts_with("*2\r\n") || is_error(slots, "CLUSTERDOWN")), slots);
}

} // namespace troupe::test::shards_recovery_test
