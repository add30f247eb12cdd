// What the store does with the pops of keys that match `redeliver-pops`.

#include "protocol/random_source.hpp"
#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>

namespace troupe::test::store_redelivery {

namespace {

struct held_fixture : keyspace_fixture {
  held_fixture() {
    submit(cluster::by_node(cluster::change_settings{{{"redeliver-pops", "jobs  q:*"}}}));
    run("RPUSH jobs a b c d");
    run("ZADD q:z 1 a 2 b 3.5 c");
  }
  /// Returns 0 if nothing is held.
  cluster::pop_id pop(std::string_view line, cluster::database_index database = 0) {
    const auto outcome = submit(cluster::run_command{to_command(line)}, database).outcome;
    const auto* const held = std::get_if<cluster::outcomes::pop_held>(&outcome);
    return held ? held->id : 0;
  }
  store::result give_back(std::vector<cluster::pop_id> ids) {
    return submit(cluster::settle_pops{.returned = std::move(ids)});
  }
  void confirm(cluster::pop_id id) { submit(cluster::settle_pops{.confirmed = {id}}); }
  std::size_t held_count() const { return state.state().pops.all().size(); }
  std::string contents() { return run("LRANGE jobs 0 -1") + run("ZRANGE q:z 0 -1 WITHSCORES"); }
};

void load(store::keyspace& target, const std::string& snapshot, std::size_t chunk_bytes) {
  const auto reader = target.make_snapshot_reader();
  REQUIRE(read_in_chunks(*reader, snapshot, chunk_bytes) == std::nullopt);
  target.load_snapshot(*reader);
}

} // namespace

TEST_CASE_FIXTURE(held_fixture, "held pops: every kind of pop returns its elements to where they were") {
  const auto before = contents();
  const auto bytes = state.used_bytes();
  for (const auto* const line :
       {"LPOP jobs", "RPOP jobs", "LPOP jobs 3", "RPOP jobs 9", "RPOP jobs 99999", "BLPOP none jobs 0",
        "BRPOP jobs 0", "LMPOP 2 none jobs RIGHT COUNT 2", "BLMPOP 0 1 jobs LEFT", "ZPOPMIN q:z",
        "ZPOPMAX q:z 2", "ZPOPMIN q:z 9", "BZPOPMIN q:z 0", "BZPOPMAX q:z 0", "ZMPOP 1 q:z MAX COUNT 2",
        "BZMPOP 0 1 q:z MIN"}) {
    CAPTURE(line);
    const auto id = pop(line);
    CHECK(id != 0);
    CHECK(contents() != before);
    give_back({id});
    CHECK(contents() == before);
    CHECK(state.used_bytes() == bytes);
  }
  give_back({pop("LPOP jobs"), pop("RPOP jobs"), pop("LPOP jobs"), pop("RPOP jobs")});
  CHECK(contents() == before);
}

TEST_CASE_FIXTURE(held_fixture,
                  "held pops: a pop ends once, and a late confirmation or return does nothing") {
  const auto first = pop("LPOP jobs");
  give_back({first});
  const auto second = pop("LPOP jobs");
  confirm(first);
  give_back({first});
  CHECK(held_count() == 1);
  confirm(second);
  give_back({second});
  CHECK(run("LRANGE jobs 0 -1") == R"(["b" "c" "d"])");
  CHECK(held_count() == 0);
}

TEST_CASE_FIXTURE(held_fixture, "held pops: other keys and other commands hold nothing") {
  run("RPUSH tokens a");
  run("SADD q:set a");
  for (const auto* const line :
       {"LPOP tokens", "LPOP jobs 0", "LPOP q:none", "LPOP q:z", "SPOP q:set", "LMOVE jobs q:l LEFT LEFT",
        R"x(EVAL "return redis.call('lpop', 'jobs')" 0)x"})
    CHECK(pop(line) == 0);
  CHECK(run(multi({"LPOP jobs"})) == R"(["c"])");
  CHECK(held_count() == 0);
}

TEST_CASE_FIXTURE(held_fixture, "held pops: they count as used memory, and return despite maxmemory") {
  submit(cluster::run_command{{"RPUSH", "jobs", std::string(100'000, 'x')}});
  const auto id = pop("RPOP jobs");
  CHECK(state.used_bytes() > 100'000);
  submit(set_limit("maxmemory", 1));
  give_back({id});
  CHECK(run("LLEN jobs") == "5");
  submit(set_limit("max-request-memory", 1 << 20));
  submit(set_limit("maxmemory", 0));
  run("SETRANGE filler 900000 x");
  run("SETRANGE filler2 900000 x");
  submit(set_limit("maxmemory", 1));
  const auto tried = pop("ZPOPMIN q:z 1000"); // far above the limit, and with a trial
  CHECK(tried != 0);
  run("DEL filler filler2");
  confirm(pop("RPOP jobs"));
  CHECK(state.used_bytes() < 100'000);
}

TEST_CASE_FIXTURE(held_fixture, "held pops: what happens to their key meanwhile") {
  run("PEXPIRE jobs 1000");
  const auto id = pop("LPOP jobs 4");
  SUBCASE("an emptied key returns with its TTL") {
    give_back({id});
    CHECK(run("PTTL jobs") == "1000");
  }
  SUBCASE("it stays away if that has passed") {
    now.ms += 1'000;
    give_back({id});
    CHECK(run("EXISTS jobs") == "0");
  }
  SUBCASE("a new key keeps its own TTL") {
    now.ms += 999;
    run("RPUSH jobs e");
    give_back({id});
    check_transcript("LLEN jobs -> 5\nPTTL jobs -> -1");
  }
  SUBCASE("a pop that leaves elements behind does not keep a TTL that is then removed") {
    give_back({id});
    const auto partial = pop("LPOP jobs");
    run("PERSIST jobs");
    confirm(pop("LPOP jobs 3"));
    now.ms += 1'000;
    give_back({partial});
    check_transcript("LLEN jobs -> 1\nPTTL jobs -> -1");
  }
  SUBCASE("a key of another type discards them, and says so") {
    run("SET jobs text");
    const auto events = give_back({id}).events;
    REQUIRE(events.size() == 1);
    CHECK(std::get<store::elements_discarded>(events[0]).count == 4);
    CHECK(run("GET jobs") == R"("text")");
  }
  SUBCASE("only a flush of their database discards them") {
    run("FLUSHDB", 1);
    run("SWAPDB 0 2");
    run("FLUSHDB");
    CHECK(held_count() == 1);
    run("FLUSHDB", 2);
  }
  SUBCASE("FLUSHALL discards them") { run("FLUSHALL", 1); }
  SUBCASE("a script that is reverted discards nothing") {
    submit(set_limit("max-script-time", 10));
    CHECK(run(R"(EVAL "redis.call('flushall') while true do end" 0)").starts_with("ERR"));
    give_back({id});
    CHECK(run("LLEN jobs") == "4");
  }
  CHECK(held_count() == 0);
}

TEST_CASE("held pops: they expire with their key") {
  struct example {
    std::vector<std::string_view> commands; ///< `pop` is the held pop, and `wait` lets five seconds pass
    std::string_view length_and_ttl;
  };
  const example examples[] = {
      {{"EXPIRE jobs 4", "pop", "wait"}, "0 -2"},
      {{"pop", "EXPIRE jobs 4", "wait"}, "0 -2"},
      {{"EXPIRE jobs 4", "pop", "EXPIRE jobs 4", "wait"}, "0 -2"},
      {{"pop", "EXPIRE jobs -1"}, "0 -2"},
      {{"pop", R"x(EVAL "redis.call('expire', 'jobs', 4)" 0)x", "wait"}, "0 -2"},
      {{"EXPIRE jobs 4", "pop", "LPOP jobs 3"}, "1 4"},
      {{"EXPIRE jobs 4", "pop", "EXPIRE jobs 9", "DEL jobs", "wait"}, "1 4"},
      {{"EXPIRE jobs 4", "pop", "PERSIST jobs", "wait"}, "4 -1"},
      {{"EXPIRE jobs 4", "pop", "wait", "RPUSH jobs e", "EXPIRE jobs 9"}, "1 9"},
      {{"pop", "EXPIRE jobs 4 XX", "EXPIRE q:z 4", "wait"}, "4 -1"},
      {{"pop", "SET jobs text", "EXPIRE jobs 4", "wait"}, "1 -1"},
  };
  for (const auto& next : examples) {
    CAPTURE(&next - examples);
    held_fixture node;
    cluster::pop_id id = 0;
    for (const auto line : next.commands) {
      if (line == "pop")
        id = node.pop("LPOP jobs");
      else if (line == "wait")
        node.now.ms += 5'000;
      else
        node.run(line);
      load(node.state, node.snapshot(), 1'000);
    }
    node.give_back({id});
    CHECK(node.run("LLEN jobs") + " " + node.run("TTL jobs") == next.length_and_ttl);
  }
}

TEST_CASE("held pops: a change of the TTL visits a pop only once, and acts as if it visited all") {
  random_source rng(1, 0);
  store::held_pops pops;
  std::map<cluster::pop_id, store::held_pop> model;
  std::size_t visits = 0, allowed_visits = 0;
  for (wall_time now{1}; now.ms < 5'000; ++now.ms) {
    const store::held_pop next{"",
                               rng.below(2),
                               std::to_string(rng.below(2)),
                               {now.ms + static_cast<std::int64_t>(rng.below(80))},
                               {},
                               store::make_value(rng.bernoulli(0.5) ? "list" : "zset").value()};
    const auto source_of = [](const store::held_pop& pop) {
      return store::held_pops::source{pop.database, pop.key, store::type_name(pop.elements)};
    };
    if (const auto id = static_cast<cluster::pop_id>(now.ms); rng.bernoulli(0.3)) {
      pops.add(id, model[id] = next);
      ++allowed_visits;
    } else {
      pops.set_expiry(source_of(next), next.expires_at, now, [&] { ++visits; });
      const auto is_affected = [&](const auto& entry) {
        return source_of(entry.second) == source_of(next) && entry.second.expires_at > now;
      };
      allowed_visits += next.expires_at == now ? std::erase_if(model, is_affected) : 0;
      for (auto& entry : model)
        entry.second.expires_at = is_affected(entry) ? next.expires_at : entry.second.expires_at;
    }
    if (model.size() > 50) {
      const auto taken = model.extract(std::next(model.begin(), static_cast<std::ptrdiff_t>(rng.below(50))));
      REQUIRE(pops.take(taken.key())->expires_at == taken.mapped().expires_at);
    }
    REQUIRE(pops.all().size() == model.size());
    for (const auto& [id, pop] : pops.all())
      REQUIRE(pops.expiry_of(*pop) == model.at(id).expires_at);
  }
  CHECK(visits <= allowed_visits);
}

TEST_CASE_FIXTURE(held_fixture, "held pops: a member that was added again keeps its newer score") {
  const auto id = pop("ZPOPMIN q:z");
  run("ZADD q:z 9 a");
  give_back({id});
  CHECK(run("ZCARD q:z") == "3");
  CHECK(run("ZRANK q:z a") == "2");
}

TEST_CASE_FIXTURE(held_fixture, "held pops: a return wakes blocked clients and is notified as a push") {
  const auto id = pop("RPOP jobs");
  options = {.wants_key_ready = true, .notifications = store::all_event_classes};
  const auto events = give_back({id}).events;
  REQUIRE(events.size() == 3);
  CHECK(std::get<store::elements_returned>(events[2]).count == 1);
  CHECK(std::get<store::key_ready>(events[0]).key == "jobs");
  CHECK(std::get<store::notification>(events[1]).name == "rpush");
}

TEST_CASE_FIXTURE(held_fixture,
                  "held pops: a snapshot holds them, and a backup has them back in their keys") {
  const auto before = contents();
  const std::vector ids{pop("RPOP jobs 4"), pop("ZPOPMAX q:z 2")};
  const auto with_held = snapshot();
  std::string backup;
  for (const auto writer = state.take_backup(); !writer->write_chunk(backup, 10);) {
  }
  CHECK(snapshot() == with_held); // the backup has changed nothing

  keyspace_fixture restored;
  load(restored.state, backup, 1'000);
  CHECK(restored.state.state().pops.empty());
  CHECK(restored.run("LRANGE jobs 0 -1") + restored.run("ZRANGE q:z 0 -1 WITHSCORES") == before);

  for (const std::size_t chunk_bytes : {1U, 7U, 1'000U}) {
    const auto bytes = state.used_bytes();
    store::snapshot_loader verifier(store::snapshot_loader::mode::verify);
    CHECK(read_in_chunks(verifier, with_held, chunk_bytes) == std::nullopt);
    load(state, with_held, chunk_bytes);
    CHECK(snapshot() == with_held);
    CHECK(state.used_bytes() == bytes);
  }
  give_back(ids);
  CHECK(contents() == before);
}

} // namespace troupe::test::store_redelivery
