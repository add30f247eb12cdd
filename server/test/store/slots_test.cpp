// Slot ownership: which requests a shard serves, and which it redirects.

#include "protocol/random_source.hpp"
#include "server/sim/command_generator.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/test/store/slots_fixture.hpp"

#include <set>

namespace troupe::test::slots {

TEST_SUITE_BEGIN("slots");

TEST_CASE("slots: a key's slot is that of the Redis Cluster specification") {
  CHECK(cluster::slot_of("123456789") == 0x31C3);
  CHECK(cluster::slot_of("foo") == 12'182);
  CHECK(cluster::slot_of("") == 0);
  CHECK(cluster::slot_of("x{b}{a}") == slot_b);
  CHECK(cluster::slot_of("{a}") == slot_a);
  CHECK(cluster::slot_of("foo{{bar}}zap") == cluster::slot_of("{bar"));
  CHECK(cluster::slot_of("foo{}{bar}") != cluster::slot_of("bar"));
}

TEST_CASE("slots: a table has the latest assignment of each slot, and merges equal neighbours") {
  random_source rng(1, 0);
  cluster::slot_table table;
  std::vector<std::pair<std::string, cluster::slot_epoch>> expected(cluster::slot_count);
  const std::vector<hash_slot> bounds{0, 1, 2, 3, 100, 101, 102, 16'381, 16'382, 16'383};
  for (int step = 0; step < 300; ++step) {
    const auto first = rng.pick(bounds);
    const cluster::slot_assignment next{
        {first, std::max(first, rng.pick(bounds))}, rng.bernoulli(0.5) ? "a" : "", rng.below(2)};
    table.assign(next);
    std::fill_n(expected.begin() + first, next.slots.size(), std::pair(next.owner, next.epoch));
    REQUIRE(table.is_valid());
    for (const auto slot : bounds)
      REQUIRE(std::pair(table.find(slot).owner, table.find(slot).epoch) == expected[slot]);
  }
  table = {};
  for (const auto& next : {cluster::slot_assignment{{0, 5}, "a", 1}, {{6, 7}, "a", 2}, {{9, 9}, "a", 1}})
    table.assign(next);
  CHECK(cluster::to_string(table.slots_of("a")) == "0-7 9");
}

TEST_CASE("slots: only a cluster without live keys becomes a shard") {
  keyspace_fixture node;
  const cluster::change_shard enable{cluster::enable_slots{"name"}};
  CHECK(node.run(cluster::change_shard{cluster::claim_slots{{{0, 1}}}}).starts_with("ERR"));
  node.run("SET k v PX 10", 5);
  const auto before = node.snapshot();
  CHECK(node.run(enable).starts_with("ERR This cluster has keys"));
  CHECK(node.snapshot() == before);
  node.now.ms += 10;
  CHECK(node.run(enable) == "OK");
}

TEST_CASE("slots: a shard that serves nothing still takes settings, users and publications") {
  shard node("lone", {0, 10});
  CHECK(node.ask("GET " + tag_of(0)) == "slot 0");
  CHECK(node.ask(set_limit("max-slot-move-bytes", 5'000)) == "OK");
  CHECK(node.state.state().limits.slot_move_bytes == 5'000);
  CHECK(node.ask("ACL SETUSER someone on") == "OK");
  const auto events = node.submit(cluster::relay_publication{"origin", 1, "channel", "text"}).events;
  REQUIRE(events.size() == 1);
  CHECK(std::get<store::publication>(events[0]).message == "text");
  CHECK_FALSE(std::get<store::publication>(events[0]).command);
}

TEST_CASE_FIXTURE(two_shards, "slots: a request for a foreign slot, or for several, has no effect") {
  const auto before = source.snapshot();
  for (const auto* const line : {"GET {a}", "SET {a} 1", "MSET {a}1 1 {a}2 2", "SORT {a} STORE {a}2",
                                 "OBJECT ENCODING {a}", "SPUBLISH {a} text", "EVAL return 1 {a}"})
    CHECK(source.ask(line) == "slot 15495");
  CHECK(source.ask(cluster::run_command{to_command("BLPOP {a} 0"), cluster::blocking_phase::probe}) ==
        "slot 15495");
  CHECK(source.ask(script("return 1", {"{a}"}, "EVAL_RO")) == "slot 15495");
  CHECK(source.ask(multi({"DBSIZE", "SET {a} 1"})) == "slot 15495");
  CHECK(source.ask(multi({"EVAL return 0", "SET {a} 1"})) == "slot 15495");
  for (const bool is_write : {false, true})
    CHECK(source.ask(cluster::by_node(cluster::watch_keys{{"{a}"}, is_write})) == "slot 15495");

  for (const auto* const line : {"MGET {b} {c}", "MSET {b} 1 {a} 2", "EVAL return 2 {b} {c}"})
    CHECK(source.ask(line).starts_with("CROSSSLOT"));
  CHECK(source.ask(multi({"SET {b} 1", "GET {c}"})).starts_with("CROSSSLOT"));
  CHECK(source.ask(multi({"SET {b} 1", "EVAL return 1 {c}"})).starts_with("CROSSSLOT"));
  CHECK(source.ask(cluster::by_node(cluster::watch_keys{{"{b}", "{c}"}})).starts_with("CROSSSLOT"));
  CHECK(source.snapshot() == before);
}

TEST_CASE_FIXTURE(two_shards, "slots: no command creates a key in a foreign slot or a hidden database") {
  testkit::command_generator generator(1);
  for (int round = 0; round < 40; ++round)
    for (const auto* const info : store::all_commands())
      if (changes_state(*info) && info->group != "scripting" && !info->has(store::command_flag::admin)) {
        source.execute(generator.generate(*info));
        const auto& databases = source.state.state().databases;
        const auto& keys = databases[0].items();
        CAPTURE(info->name);
        REQUIRE(keys.lower_bound(store::start_of_slot(8'192)) == keys.end());
        REQUIRE(std::ranges::all_of(databases.begin() + 1, databases.end(),
                                    [](const auto& db) { return db.items().empty(); }));
      }
}

TEST_CASE_FIXTURE(two_shards, "slots: other databases and the patterns of SORT are errors, also in scripts") {
  source.run("RPUSH {b} 2 1");
  for (const std::string line : {"SWAPDB 0 1", "MOVE {b} 1", "COPY {b} {b}2 DB 1", "SORT {b} BY w*",
                                 "SORT_RO {b} GET w*", "SELECT 1"}) {
    CAPTURE(line);
    auto args = split_args(line);
    CHECK(source.run(line).starts_with("ERR"));
    args.insert(args.begin(), {"EVAL", "return redis.call(unpack(ARGV))", "0"});
    CHECK(source.execute(args).find("luster mode") != std::string::npos);
  }
  CHECK(source.run("GET {b}", 1) == "ERR SELECT is not allowed in cluster mode");
  CHECK(source.run("FLUSHDB", 1) == "ERR SELECT is not allowed in cluster mode");
  CHECK(source.run(cluster::run_transaction{{}, {{1, {"DBSIZE"}}}}).starts_with("ERR SELECT"));
  CHECK(source.run("COPY {b} {b}2 DB 0") == "1");
  CHECK(source.run("SORT {b} BY nosort GET #") == R"(["2" "1"])");
}

TEST_CASE_FIXTURE(two_shards, "slots: a script crosses slots only as in Redis, and never leaves its shard") {
  const std::string both = "\nredis.call('incr', '{b}') return redis.call('incr', '{c}')";
  CHECK(source.ask(script(both)) == "1");
  CHECK(source.ask(script("#!lua flags=allow-cross-slot-keys" + both)) == "2");
  CHECK(
      source.ask(script("#!lua" + both)).starts_with("ERR Script attempted to access keys that do not hash"));
  CHECK(source.ask(script("#!lua\nreturn redis.call('get', '{c}')", {"{b}"})).starts_with("ERR Script att"));
  CHECK(source.ask(script("return redis.call('mget', '{b}', '{c}')")).starts_with("ERR Command 'mget'"));
  CHECK(source.ask(script("#!lua flags=no-cluster\nreturn 1"))
            .starts_with("ERR Can not run script on cluster"));
  source.execute(
      {"FUNCTION", "LOAD",
       "#!lua name=l\nlocal function f()" + both +
           " end redis.register_function('strict', f) redis.register_function{function_name='lax', "
           "callback=f, flags={'allow-cross-slot-keys'}}"});
  CHECK(source.ask("FCALL strict 0").starts_with("ERR Script attempted to access keys that do not hash"));
  CHECK(source.ask("FCALL lax 0") == "3");

  const auto before = source.snapshot();
  CHECK(source.ask(script("redis.call('incr', '{b}') redis.pcall('get', '{a}') return 1"))
            .starts_with("ERR Script attempted to access a non local key"));
  CHECK(source.snapshot() == before);
}

TEST_CASE_FIXTURE(two_shards, "slots: whatever touches a frozen slot is misdirected, and rolled back") {
  source.run("SET {b} 1");
  slot_move move(source, target, slot_b);
  CHECK(source.ask("INCR {b}") == "2");
  move.freeze();
  const auto before = source.snapshot();
  CHECK(source.ask("GET {b}") == "slot 3300");
  CHECK(source.ask("INCR {b}") == "slot 3300");
  CHECK(source.ask(script("return 1", {"{b}"})) == "slot 3300");
  // The client has not chosen this shard by the frozen slot, so it must not follow the slot.
  const auto undeclared = script("redis.call('incr', KEYS[1]) redis.pcall('get', '{b}') return 1", {"{c}"});
  auto transaction = multi({"INCR {c}"});
  transaction.commands.push_back({0, undeclared.command});
  for (const auto& op : std::vector<cluster::operation>{
           undeclared, transaction, script("return redis.call('get', '{b}')", {}, "EVAL_RO"),
           script("return redis.call('flushdb')"), cluster::run_command{{"FLUSHALL"}}, multi({"FLUSHDB"})})
    CHECK(source.ask(op) == "retry 3300");
  CHECK(source.snapshot() == before);
  CHECK(source.ask("INCR {c}") == "1");
  CHECK(source.ask("DBSIZE") == "2");
}

TEST_CASE_FIXTURE(two_shards, "slots: SCAN returns small batches of keys that share a hash tag, each once") {
  constexpr std::size_t count = 500;
  for (std::size_t n = 0; n < count; ++n)
    source.run(fmt::format("SET {{b}}{} v", n));
  std::multiset<std::string> seen;
  std::string cursor = "0";
  do {
    const auto reply = source.execute({"SCAN", cursor});
    std::string_view rest = reply;
    store::next_token(rest);
    cursor = store::next_token(rest).value().text;
    REQUIRE(store::next_token(rest).value().count <= 10);
    while (const auto key = store::next_token(rest))
      seen.emplace(key->text);
  } while (cursor != "0");
  CHECK(seen.size() == count);
  CHECK(std::set(seen.begin(), seen.end()).size() == count);
}

TEST_CASE_FIXTURE(two_shards, "slots: the keys of a slot are counted and listed only where they are stored") {
  const auto read = [](shard& node, std::optional<std::uint64_t> max_keys = std::nullopt) {
    return node.run(cluster::by_node(cluster::read_slot{slot_b, max_keys}));
  };
  source.run("MSET {b}1 v {b}2 v");
  source.run("SET {c} v");
  source.run("PEXPIRE {b}2 10");
  CHECK(read(source) == "2");
  CHECK(read(source, 0) == "[]");
  source.now.ms += 10;
  CHECK(read(source) == "1");
  CHECK(read(source, 5) == R"(["{b}1"])");
  slot_move move(source, target, slot_b);
  move.freeze();
  CHECK(read(target) == "0");
  move.finish();
  CHECK(read(source, 5) == "[]");
  CHECK(read(target) == "1");
}

TEST_SUITE_END();

} // namespace troupe::test::slots
