// Two shards side by side, without a network: ownership, and the keys of a slot that moves.

#include "protocol/random_source.hpp"
#include "server/sim/command_generator.hpp"
#include "server/store/commands.hpp"
#include "server/store/rdb/file_writer.hpp"
#include "server/store/replicated_store.hpp"
#include "server/store/slots/staging.hpp"
#include "server/store/snapshot_loader.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <set>

namespace troupe::test::slots {

namespace {

using cluster::hash_slot;
using store::slot_exporter;

// The source owns the lower half of the slots, with the hash tags {b} and {c}. The target has {a}.
constexpr hash_slot slot_b = 3'300;
constexpr hash_slot slot_a = 15'495;
constexpr std::int64_t hour_ms = 3'600'000;

struct shard : keyspace_fixture {
  shard(const std::string& name, cluster::slot_range owned) {
    must(cluster::enable_slots{name});
    must(cluster::claim_slots{{owned}});
  }

  const cluster::shard_state& info() const { return *state.state().shard; }
  const store::database& staged() const { return state.state().databases[store::staging_database]; }
  cluster::shard_knowledge knowledge() const {
    const cluster::shard_node node{info().name + "-id", info().name + "-node", "host:1", "host", 1};
    return {{info().name, 0, false, last_index, {node}}, info().table};
  }

  store::result change(cluster::shard_change step) { return submit(cluster::change_shard{std::move(step)}); }
  void must(cluster::shard_change step) { REQUIRE(change(std::move(step)).reply == "+OK\r\n"); }
  void wait(std::int64_t ms) {
    now.ms += ms;
    state.advance_time(now);
  }
  /// Returns the reply, or where the outcome sends the client.
  std::string ask(const cluster::operation& op) {
    const auto result = submit(op);
    const auto* const misdirected = std::get_if<cluster::outcomes::misdirected>(&result.outcome);
    return misdirected ? fmt::format("{} {}", misdirected->retries_here ? "retry" : "slot", misdirected->slot)
                       : format_reply(result.reply);
  }
  std::string ask(std::string_view line) { return ask(cluster::run_command{to_command(line)}); }
  /// Replaces the state with that of its own snapshot.
  void restart() {
    const auto bytes = snapshot();
    store::snapshot_loader verifier(store::snapshot_loader::mode::verify);
    REQUIRE_FALSE(read_in_chunks(verifier, bytes, 1'000));
    const auto reader = state.make_snapshot_reader();
    REQUIRE_FALSE(read_in_chunks(*reader, bytes, 1'000));
    state.load_snapshot(*reader);
    REQUIRE(snapshot() == bytes);
  }
};

/// Plays both leaders of one move.
class slot_move {
 public:
  slot_move(shard& source, shard& target, hash_slot slot,
            std::size_t chunk_bytes = slot_exporter::max_chunk_bytes)
      : source_(source), target_(target), chunk_bytes_(chunk_bytes) {
    source.must(cluster::start_move{slot, target.info().name});
    next_ = {source.info().name, source.last_index, slot, source.info().table.find(slot).epoch, {{1}, 1}};
    exporter_ = source.state.export_slot(slot, chunk_bytes);
  }

  cluster::import_chunk next_chunk() {
    auto chunk = next_;
    ++next_.number;
    chunk.source_time = source_.now;
    chunk.data = exporter_->next_chunk();
    chunk.is_last = is_frozen_ && exporter_->is_round_complete();
    REQUIRE(chunk.data.size() <= chunk_bytes_);
    return chunk;
  }
  bool is_round_complete() const { return exporter_->is_round_complete(); }
  /// Returns the bytes that it has sent.
  std::size_t copy_round() {
    std::size_t bytes = 0;
    while (!is_round_complete()) {
      const auto chunk = next_chunk();
      bytes += chunk.data.size();
      target_.must(chunk);
    }
    return bytes;
  }
  void begin_round() { exporter_->begin_round(); }
  void freeze() {
    copy_round();
    source_.must(cluster::freeze_slot{next_.id});
    is_frozen_ = true;
    begin_round();
  }
  store::result release() { return source_.change(cluster::release_slot{next_.id}); }
  store::result acquire() { return target_.change(cluster::acquire_slot{next_.source, next_.id}); }
  void finish() {
    if (!is_frozen_)
      freeze();
    copy_round();
    REQUIRE(release().reply == "+OK\r\n");
    REQUIRE(acquire().reply == "+OK\r\n");
    source_.must(cluster::learn_slots{target_.knowledge()});
  }

 private:
  shard& source_;
  shard& target_;
  std::size_t chunk_bytes_;
  cluster::import_chunk next_;
  std::unique_ptr<slot_exporter> exporter_;
  bool is_frozen_ = false;
};

struct two_shards {
  two_shards() {
    source.must(cluster::add_shard{target.knowledge()});
    target.must(cluster::add_shard{source.knowledge()});
  }

  /// Gives the source one key of each type in `slot_b`, with all kinds of times.
  void fill() {
    for (const auto* const line :
         {"SET {b}s text PX 10000", "RPUSH {b}l 1 2 3", "SADD {b}set 1 2", "ZADD {b}z 1 a",
          "HSET {b}h f 1 g 2", "HPEXPIRE {b}h 10000 FIELDS 1 f", "XADD {b}x 1 f v", "XGROUP CREATE {b}x g 0",
          "XREADGROUP GROUP g c STREAMS {b}x >"})
      REQUIRE_FALSE(source.run(line).starts_with("ERR"));
  }

  shard source{"source", {0, 8'191}};
  shard target{"target", {8'192, 16'383}};
};

/// A hash tag for keys of this slot.
std::string tag_of(hash_slot slot) {
  for (int n = 0;; ++n)
    if (const auto text = std::to_string(n); cluster::slot_of(text) == slot)
      return '{' + text + '}';
}

/// The value and the TTL of each key of the slot.
std::map<std::string, std::string> contents(shard& node, hash_slot slot) {
  std::map<std::string, std::string> found;
  for (const auto& entry : node.state.state().databases[0].items())
    if (const std::string key(entry.key.view());
        cluster::slot_of(key) == slot && node.execute({"EXISTS", key}) != ":0\r\n")
      found[key] = node.execute({"DUMP", key}) + node.execute({"PTTL", key});
  return found;
}

cluster::run_command script(const std::string& body, const std::vector<std::string>& keys = {},
                            const std::string& name = "EVAL") {
  std::vector<std::string> args{name, body, std::to_string(keys.size())};
  args.insert(args.end(), keys.begin(), keys.end());
  return {to_command(args)};
}

} // namespace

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

TEST_CASE_FIXTURE(two_shards, "slots: a backup has neither staged keys nor moves, and names its slots") {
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
  REQUIRE(events.size() == 2);
  CHECK(std::get<store::slot_released>(events[0]).slot == slot_b);
  CHECK(std::holds_alternative<store::all_keys_modified>(events[1]));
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

TEST_CASE("slots: a chunk needs disk space, but a move ends without any") {
  const auto classify = [](cluster::shard_change change) {
    return store::classify_write(cluster::change_shard{std::move(change)});
  };
  CHECK(classify(cluster::import_chunk{}).tolerated == cluster::disk_level::ok);
  CHECK_FALSE(classify(cluster::import_chunk{}).needs_trial);
  for (const auto& change :
       std::vector<cluster::shard_change>{cluster::release_slot{}, cluster::acquire_slot{},
                                          cluster::cancel_move{}, cluster::discard_import{}})
    CHECK(classify(change).tolerated == cluster::disk_level::exhausted);
}

TEST_SUITE_END();

} // namespace troupe::test::slots
