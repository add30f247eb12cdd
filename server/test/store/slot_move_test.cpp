// The keys of a slot that moves between two shards.

#include "protocol/random_source.hpp"
#include "server/store/rdb/file_writer.hpp"
#include "server/test/store/slots_fixture.hpp"

namespace troupe::test::slots {

TEST_SUITE_BEGIN("slots");

TEST_CASE_FIXTURE(two_shards, "slots: large values of every type arrive unchanged") {
  fill();
  std::vector<std::string> push{"RPUSH", "{b}list"};
  for (int n = 0; n < 5'000; ++n)
    push.push_back(std::to_string(n));
  for (int n = 0; n < 100; ++n)
    source.execute(push);
  source.run("SETRANGE {b}string 20000000 end");
  source.execute({"HSET", "{b}" + std::string(300'000, 'k'), "field", std::string(600'000, 'v')});
  const auto expected = contents(source, slot_b);
  const auto usage = store::measure_slot(source.state.state(), slot_b);
  CHECK(usage.keys == 9);
  CHECK(usage.bytes == source.state.used_bytes());
  slot_move(source, target, slot_b).finish();
  CHECK((contents(target, slot_b) == expected));
  CHECK(target.state.used_bytes() == usage.bytes);
  CHECK(source.state.used_bytes() == 0);
}

TEST_CASE("slots: TTLs and idle times continue, whatever the difference between the clocks") {
  for (const auto difference : {hour_ms, -hour_ms}) {
    two_shards shards;
    shards.source.wait(2 * hour_ms);
    shards.target.wait(2 * hour_ms + difference);
    shards.fill();
    shards.source.wait(1'000);
    slot_move(shards.source, shards.target, slot_b).finish();
    shards.target.check_transcript(R"(
      PTTL {b}s -> 9000
      PTTL {b}l -> -1
      HPTTL {b}h FIELDS 2 f g -> [9000 -1]
      XPENDING {b}x g - + 1 -> [["1-0" "c" 1000 1]]
      XINFO CONSUMERS {b}x g -> [{"idle" 1000 "inactive" 1000 "name" "c" "pending" 1}]
      wait 9000
      GET {b}s -> nil
      HKEYS {b}h -> ["g"]
    )");
  }
}

TEST_CASE_FIXTURE(two_shards, "slots: what has expired at the source does not come back at the target") {
  fill();
  // These expire first, so that the source has not yet reclaimed the others when it freezes the slot.
  for (int n = 0; n < 15'000; ++n)
    source.run(fmt::format("SET {{c}}{} v PX 9999", n));
  slot_move move(source, target, slot_b);
  move.copy_round();
  source.wait(10'000);
  move.finish();
  CHECK(target.run("GET {b}s") == "nil");
  CHECK(target.run("HKEYS {b}h") == R"(["g"])");
}

TEST_CASE_FIXTURE(two_shards, "slots: the keys that stay keep their TTLs when most others leave") {
  source.run("SET {c} v PX 10");
  const auto kept_bytes = source.state.used_bytes();
  fill();
  slot_move(source, target, slot_b).finish();
  CHECK(source.state.used_bytes() == kept_bytes);
  source.wait(10);
  CHECK(source.state.state().databases[0].items().empty());
  CHECK(source.state.next_expiry() == max_wall_time);
}

TEST_CASE_FIXTURE(two_shards, "slots: a later round has only what has changed") {
  for (int n = 0; n < 1'000; ++n)
    source.run(fmt::format("SET {{b}}{} v", n));
  slot_move move(source, target, slot_b);
  CHECK(move.copy_round() > 10'000);
  move.begin_round();
  CHECK(move.copy_round() == 0);
  for (const auto* const line : {"DEL {b}1", "APPEND {b}2 w", "RENAME {b}3 {b}new", "PEXPIRE {b}4 500"})
    source.run(line);
  const auto expected = contents(source, slot_b);
  move.freeze();
  CHECK(move.copy_round() < 200);
  move.finish();
  CHECK((contents(target, slot_b) == expected));
}

TEST_CASE_FIXTURE(two_shards, "slots: random writes during random moves of adjacent slots are all kept") {
  random_source rng(1, 0);
  keyspace_fixture unsharded;
  const std::vector<hash_slot> slots{0, 1, 2, 3, 16'383};
  std::map<hash_slot, std::string> tags;
  for (const auto slot : slots)
    tags[slot] = tag_of(slot);
  const auto owner = [&](hash_slot slot) -> shard& {
    return source.info().table.find(slot).owner == "source" ? source : target;
  };
  const auto write = [&](int count) {
    const std::vector<std::string> lines{
        "SET {} v{}",   "SET {} v PX {}", "DEL {}",          "HSETEX {} PX {} FIELDS 1 f v",
        "HSET {} g {}", "PEXPIRE {} {}",  "SETRANGE {} {} v"};
    for (int n = 0; n < count; ++n) {
      const auto slot = rng.pick(slots);
      const auto key = tags[slot] + std::to_string(rng.below(800));
      const auto line = fmt::format(fmt::runtime(rng.pick(lines)), key, 1 + rng.below(400));
      REQUIRE(owner(slot).run(line) == unsharded.run(line));
    }
    source.wait(1);
    target.wait(1);
    unsharded.state.advance_time(unsharded.now = source.now);
  };
  write(5'000);
  for (int n = 0; n < 20; ++n) {
    const auto slot = rng.pick(slots);
    auto& from = owner(slot);
    slot_move move(from, &from == &source ? target : source, slot, 500 + rng.below(20'000));
    for (int round = 0; round < 2; ++round) {
      write(100);
      move.copy_round();
      move.begin_round();
    }
    write(100);
    move.finish();
    REQUIRE(source.state.used_bytes() + target.state.used_bytes() == unsharded.state.used_bytes());
    const auto& expected = unsharded.state.state().databases[0];
    const auto& left = source.state.state().databases[0];
    const auto& right = target.state.state().databases[0];
    REQUIRE(left.size() + right.size() == expected.size());
    REQUIRE(left.expires_count() + right.expires_count() == expected.expires_count());
  }
  for (const auto slot : slots)
    for (const auto& [key, value] : contents(owner(slot), slot))
      REQUIRE(value == unsharded.execute({"DUMP", key}) + unsharded.execute({"PTTL", key}));
}

TEST_CASE_FIXTURE(two_shards, "slots: a target can restart after any chunk, also within a value") {
  fill();
  const auto expected = contents(source, slot_b);
  slot_move move(source, target, slot_b, slot_exporter::min_chunk_bytes);
  while (!move.is_round_complete()) {
    const auto chunk = move.next_chunk();
    target.must(chunk);
    target.restart();
    if (chunk.number > 0)
      CHECK(target.change(chunk).reply.starts_with('-'));
  }
  move.finish();
  source.restart();
  target.restart();
  CHECK((contents(target, slot_b) == expected));
}

TEST_CASE_FIXTURE(two_shards, "slots: staged keys are invisible, cause no events, and survive FLUSHALL") {
  fill();
  source.run("SET {b}brief v PX 10");
  source.run("HSETEX {b}fields PX 10 FIELDS 1 f v");
  target.options = {
      .wants_key_ready = true, .notifications = store::all_event_classes, .wants_modified_keys = true};
  const auto rdb = [&] {
    store::rdb::file_writer file(target.state.state(), store::rdb::dialect::redis,
                                 store::rdb::file_contents::all, target.state.open_view());
    std::string bytes;
    while (!file.write_chunk(bytes, 1'000)) {
    }
    return bytes;
  };
  slot_move move(source, target, slot_b, 50);
  while (!move.is_round_complete())
    CHECK(target.change(move.next_chunk()).events.empty());
  CHECK(target.staged().size() == 8);
  CHECK(target.state.advance_time(target.now = {target.now.ms + 10}, target.options).empty());
  CHECK(target.state.state().shared.counters.expired_keys == 0);
  CHECK(target.state.state().shared.counters.expired_fields == 0);
  CHECK(rdb().find("{b}") == std::string::npos);
  target.check_transcript(R"(
    DBSIZE -> 0
    KEYS * -> []
    SCAN 0 -> ["0" []]
    RANDOMKEY -> nil
    FLUSHALL -> OK
  )");
  move.finish();
  CHECK(target.run("DBSIZE") == "6");
  CHECK(rdb().find("{b}") != std::string::npos);
}

TEST_CASE_FIXTURE(two_shards, "slots: a backup has no incomplete copy, and names its slots") {
  fill();
  target.run("SET {a} v");
  slot_move move(source, target, slot_b);
  move.copy_round();
  std::string bytes;
  for (const auto writer = target.state.take_backup(); !writer->write_chunk(bytes, 1'000);) {
  }
  store::snapshot_loader restored;
  REQUIRE_FALSE(read_in_chunks(restored, bytes, 100));
  CHECK((*restored.result().shard == target.info().isolated()));
  CHECK(restored.result().databases[0].size() == 1);
  CHECK(restored.result().databases[store::staging_database].size() == 0);

  store::replicated_store whole{{{1}}};
  CHECK(whole.take_backup({1}, {1}).header.shard.value.name.empty());
  log_index index;
  for (const auto& change :
       std::vector<cluster::shard_change>{cluster::enable_slots{"name"}, cluster::claim_slots{{{5, 9}}}}) {
    const cluster::log_payload write{{}, 0, cluster::change_shard{change}};
    whole.apply({{1}, ++index, cluster::encode_payload(write), {1}}, &write, {});
  }
  CHECK((whole.take_backup({2}, {1}).header.shard.value == cluster::backup_shard{"name", {{5, 9}}}));
}

TEST_CASE_FIXTURE(two_shards, "slots: a target without room gives up the copy, and frees it") {
  for (int n = 0; n < 100; ++n)
    source.run(fmt::format("SETRANGE {{b}}{} 1000 v", n));
  target.run(set_limit("maxmemory", 50'000));
  slot_move move(source, target, slot_b, 10'000);
  std::string reply;
  do
    reply = format_reply(target.change(move.next_chunk()).reply);
  while (reply == "OK" && !move.is_round_complete());
  CHECK(reply == "OOM slot 3300 does not fit into the target's 'maxmemory'");
  CHECK(target.state.used_bytes() == 0);
  CHECK_FALSE(target.info().incoming);
  CHECK(target.change(move.next_chunk()).reply.starts_with('-'));
}

TEST_CASE_FIXTURE(two_shards, "slots: a slot counts as much in the target as in the source") {
  for (int n = 0; n < 100; ++n)
    source.run(fmt::format("SET {{b}}{} v EX 100", n));
  const auto bytes = source.state.used_bytes();
  slot_move(source, target, slot_b).finish();
  CHECK(target.state.used_bytes() == bytes);
}

TEST_CASE_FIXTURE(two_shards, "slots: an invalid chunk ends the copy, and no bytes crash the target") {
  fill();
  slot_move move(source, target, slot_b);
  const auto valid = move.next_chunk();
  std::uint64_t attempt = 0;
  const auto is_accepted = [&](std::string data, bool is_last = false) {
    auto chunk = valid;
    chunk.stream.attempt = ++attempt;
    chunk.data = std::move(data);
    chunk.is_last = is_last;
    const auto reply = format_reply(target.change(chunk).reply);
    target.restart();
    if (reply == "OK")
      return true;
    REQUIRE(reply.starts_with("ERR invalid chunk: "));
    REQUIRE(target.state.used_bytes() == 0);
    REQUIRE_FALSE(target.info().incoming);
    return false;
  };
  CHECK(is_accepted(snapshot_items(1, snapshot_items("string", "{b}", 0, "v"))));
  CHECK_FALSE(is_accepted(snapshot_items(1, snapshot_items("string", "{c}", 0, "v"))));
  CHECK_FALSE(is_accepted(snapshot_items(1, snapshot_items("string", "{b}", 0, "v", "more"))));
  CHECK_FALSE(is_accepted(snapshot_items(1, snapshot_items("list", "{b}", 0, 0))));
  CHECK_FALSE(is_accepted(snapshot_items(0, "part"), true));
  for (std::size_t n = 0; n < valid.data.size(); ++n)
    for (const char other : {'\0', '\3', '\xFF'}) {
      auto corrupt = valid.data;
      corrupt[n] = other;
      is_accepted(corrupt);
    }
}

TEST_CASE_FIXTURE(two_shards, "slots: a release invalidates tracked keys, and the WATCH of an absent key") {
  const auto watching = [&](const std::string& key) {
    const auto watched = source.submit(cluster::by_node(cluster::watch_keys{{key}, true})).outcome;
    return cluster::run_transaction{
        {{0, key, std::get<cluster::outcomes::key_versions>(watched).versions[0]}}, {{0, {"EXISTS", key}}}};
  };
  source.run("SET {b}present v");
  const auto absent = watching("{b}absent");
  const auto present = watching("{b}present");
  const auto elsewhere = watching("{c}");
  source.options = {.notifications = store::all_event_classes, .wants_modified_keys = true};
  slot_move move(source, target, slot_b);
  move.freeze();
  move.copy_round();
  const auto events = move.release().events;
  REQUIRE(events.size() == 1);
  CHECK(std::holds_alternative<store::all_keys_modified>(events[0]));
  move.acquire();
  source.must(cluster::learn_slots{target.knowledge()});
  CHECK(source.ask(absent) == "slot 3300");
  target.run("SET {b}absent v");
  target.run("DEL {b}absent");
  slot_move(target, source, slot_b).finish();
  CHECK(source.ask(absent) == "nil");
  CHECK(source.ask(present) == "nil");
  CHECK(source.ask(elsewhere) == "[0]");
}

TEST_CASE_FIXTURE(two_shards, "slots: a savepoint reverts a freeze, a release, chunks and an acquisition") {
  fill();
  target.run("SET {a} v PX 5000");
  const auto describe = [](shard& node) {
    const auto& db = node.state.state().databases[0];
    return fmt::format("{} {} {} {}", node.snapshot(), node.state.used_bytes(), db.expires_count(),
                       db.field_ttl_key_count());
  };
  const auto reverts = [&](shard& node, const std::vector<cluster::shard_change>& changes, const char* line) {
    const auto before = describe(node);
    {
      const auto speculation = node.state.make_savepoint();
      for (const auto& change : changes)
        node.must(change);
      node.ask(script(line));
    }
    CHECK(describe(node) == before);
  };
  slot_move move(source, target, slot_b, 50);
  const auto id = source.last_index;
  std::vector<cluster::shard_change> chunks;
  while (!move.is_round_complete())
    chunks.emplace_back(move.next_chunk());
  std::get<cluster::import_chunk>(chunks.back()).is_last = true;
  reverts(source, {cluster::freeze_slot{id}, cluster::release_slot{id}}, "redis.call('set', '{c}', 1)");
  CHECK(source.ask("GET {b}s") == R"("text")");
  target.must(chunks.front());
  chunks.erase(chunks.begin());
  reverts(target, chunks, "redis.call('flushall')");
  chunks.emplace_back(cluster::acquire_slot{"source", id});
  reverts(target, chunks,
          "redis.call('del', '{b}s') redis.call('rpush', '{b}l', 4) redis.call('del', '{a}')");
}

TEST_CASE_FIXTURE(two_shards,
                  "slots: the digests ignore the order in which users and libraries were created") {
  const auto digests = [](const shard& node) {
    return std::pair(store::users_digest(node.state.state()), store::functions_digest(node.state.state()));
  };
  const auto add = [](shard& node, const std::string& name) {
    node.execute({"ACL", "SETUSER", name, "on", "+get"});
    node.execute({"FUNCTION", "LOAD",
                  fmt::format("#!lua name={0}\nredis.register_function('{0}', function() end)", name)});
  };
  add(source, "first");
  add(target, "second");
  CHECK(digests(source).first != digests(target).first);
  CHECK(digests(source).second != digests(target).second);
  add(source, "second");
  add(target, "first");
  CHECK((digests(source) == digests(target)));
  target.run("ACL SETUSER first +set");
  CHECK(digests(source).first != digests(target).first);
}

TEST_CASE("slots: the order of a user's rules changes the digest only if it can change a permission") {
  const auto digest = [](const std::vector<std::string>& set_user) {
    shard node("node", {0, 0});
    node.execute(set_user);
    return store::users_digest(node.state.state());
  };
  CHECK(digest({"ACL", "SETUSER", "u", "~a", "~b", "&x", "&y", "+@list", "+get", "-lpop", "-del", "(~c)",
                "(~d)"}) == digest({"ACL", "SETUSER", "u", "(~d)", "(~c)", "&y", "&x", "~b", "~a", "+get",
                                    "+@list", "-del", "-lpop"}));
  CHECK(digest({"ACL", "SETUSER", "u", "+@list", "-lpop"}) !=
        digest({"ACL", "SETUSER", "u", "-lpop", "+@list"}));
  CHECK(digest({"ACL", "SETUSER", "u", "~a", "(~b)"}) != digest({"ACL", "SETUSER", "u", "~b", "(~a)"}));
}

TEST_CASE("slots: a chunk needs disk space, but a move ends without any") {
  const auto classify = [](cluster::shard_change change) {
    return store::classify_write(cluster::change_shard{std::move(change)});
  };
  CHECK(classify(cluster::import_chunk{}).tolerated == cluster::disk_level::ok);
  CHECK_FALSE(classify(cluster::import_chunk{}).needs_trial);
  for (const auto& change :
       std::vector<cluster::shard_change>{cluster::release_slot{}, cluster::acquire_slot{},
                                          cluster::cancel_move{}, cluster::discard_import{}})
    CHECK(classify(change).tolerated == cluster::disk_level::full);
}

TEST_SUITE_END();

} // namespace troupe::test::slots
