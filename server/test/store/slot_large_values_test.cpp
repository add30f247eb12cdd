// No step of a move depends on the size of a value; see server/docs/design/exhaustion.md.

#include "server/test/store/slots_fixture.hpp"

namespace troupe::test::slots {

namespace {

/// Sends a command for each 1,000 members, which are the arguments that `member` returns.
void add_members(shard& node, const std::vector<std::string>& prefix, int count,
                 const std::function<std::vector<std::string>(const std::string&)>& member) {
  for (int n = 0; n < count;) {
    auto args = prefix;
    for (const auto end = std::min(count, n + 1'000); n < end; ++n)
      std::ranges::move(member(std::to_string(n)), std::back_inserter(args));
    REQUIRE_FALSE(node.execute(args).starts_with('-'));
  }
}

/// Creates the key `{b}TYPE`, with about 100 bytes per member. Precondition: `count` is below 1,000 or a
/// multiple of it.
void add_value(shard& node, const std::string& type, int count) {
  using strings = std::vector<std::string>;
  const auto key = "{b}" + type;
  const auto padded = [](const std::string& number) { return strings{number + std::string(70, '.')}; };
  const auto pair = [](const std::string& number) { return strings{number, number}; };
  if (type == "string") {
    node.run(fmt::format("SETRANGE {} {} end", key, 100 * count));
  } else if (type == "list" || type == "set") {
    add_members(node, {type == "list" ? "RPUSH" : "SADD", key}, count, padded);
  } else if (type == "zset") {
    add_members(node, {"ZADD", key}, count, pair);
  } else if (type == "hash") {
    add_members(node, {"HSET", key}, count, pair);
    add_members(node, {"HPEXPIRE", key, "10000", "FIELDS", std::to_string(std::min(count / 2, 1'000))},
                count / 2, [](const std::string& number) { return strings{number}; });
  } else {
    node.run(fmt::format("XGROUP CREATE {} group 0 MKSTREAM", key));
    for (int n = 1; n <= count; ++n) {
      node.execute({"XADD", key, std::to_string(n), "field", "value"});
      if (n % 10 == 0)
        node.execute({"XREADGROUP", "GROUP", "group", std::to_string(n), "STREAMS", key, ">"});
    }
  }
}

const std::vector<std::string> all_types{"string", "list", "set", "zset", "hash", "stream"};

/// The most that the heap has grown during the step.
std::int64_t peak_of(const std::function<void()>& step) {
  const auto before = store::counted_heap::bytes();
  store::counted_heap::take_peak();
  step();
  return store::counted_heap::take_peak() - before;
}

/// Sends chunks until the round is complete, or one fails. Returns the last reply.
std::string try_round(slot_move& move, shard& target) {
  std::string reply;
  do
    reply = format_reply(target.change(move.next_chunk()).reply);
  while (reply == "OK" && !move.is_round_complete());
  return reply;
}

} // namespace

TEST_SUITE_BEGIN("slots");

TEST_CASE("slots: no step of a move allocates more than a small part of a large value") {
  constexpr std::size_t chunk_bytes = 8'000;
  constexpr std::int64_t max_step_bytes = 200'000;
  for (const auto& type : all_types) {
    CAPTURE(type);
    two_shards shards;
    add_value(shards.source, type, 20'000);
    const auto bytes = shards.source.state.used_bytes();
    REQUIRE(bytes > 7 * max_step_bytes);
    const auto expected = contents(shards.source, slot_b);
    slot_move move(shards.source, shards.target, slot_b, chunk_bytes);
    const auto heap_before = store::counted_heap::bytes();
    while (!move.is_round_complete()) {
      cluster::import_chunk chunk;
      REQUIRE(peak_of([&] { chunk = move.next_chunk(); }) < max_step_bytes);
      REQUIRE(peak_of([&] { shards.target.must(chunk); }) < max_step_bytes);
      const auto counted = static_cast<std::int64_t>(shards.target.state.used_bytes());
      REQUIRE(store::counted_heap::bytes() - heap_before < counted * 5 / 4 + max_step_bytes);
    }
    CHECK(peak_of([&] { move.finish(); }) < max_step_bytes);
    CHECK(shards.target.state.used_bytes() == bytes);
    CHECK((contents(shards.target, slot_b) == expected));
  }
}

TEST_CASE_FIXTURE(two_shards, "slots: many keys with TTLs are released and acquired without a copy") {
  for (int n = 0; n < 60'000; ++n) {
    source.execute({"SET", fmt::format("{{b}}{}", n), "v", "PX", std::to_string(10 * (1 + n % 100))});
    target.execute({"SET", fmt::format("{{a}}{}", n), "v", "PX", "2000"});
  }
  std::size_t kept = 0;
  SUBCASE("if few keys stay") { kept = 100; }
  SUBCASE("if many keys stay") { kept = 60'000; }
  for (std::size_t n = 0; n < kept; ++n)
    source.execute({"SET", fmt::format("{{c}}{}", n), "v", "PX", "50"});
  slot_move move(source, target, slot_b);
  move.freeze();
  move.copy_round();
  CHECK(peak_of([&] { move.release(); }) < 600'000);
  CHECK(peak_of([&] { move.acquire(); }) < 600'000);
  CHECK(source.state.state().databases[0].expires_count() == kept);
  source.wait(500);
  target.wait(500);
  CHECK(source.state.used_bytes() == 0);
  CHECK(target.run("DBSIZE") == "90000");
}

TEST_CASE_FIXTURE(two_shards, "slots: a chunk has a limited number of members, however small they are") {
  add_value(source, "zset", 20'000);
  slot_move move(source, target, slot_b);
  target.must(move.next_chunk());
  const auto& open = target.state.state().databases[store::open_record_database];
  REQUIRE(open.find("value"));
  CHECK(store::element_count(open.find("value")->value) == slot_exporter::max_chunk_members);
}

TEST_CASE_FIXTURE(two_shards, "slots: a large hash with expired fields is exported without a copy") {
  add_value(source, "hash", 40'000);
  source.wait(10'000);
  slot_move move(source, target, slot_b, 8'000);
  cluster::import_chunk chunk;
  CHECK(peak_of([&] { chunk = move.next_chunk(); }) < 50'000);
  target.must(chunk);
  move.finish();
  CHECK(target.run("HLEN {b}hash") == "20000");
}

TEST_CASE("slots: a half-built value survives a restart") {
  for (const auto& type : all_types) {
    CAPTURE(type);
    two_shards shards;
    add_value(shards.source, type, 200);
    const auto expected = contents(shards.source, slot_b);
    slot_move move(shards.source, shards.target, slot_b, 150);
    while (!move.is_round_complete()) {
      const auto chunk = move.next_chunk();
      shards.target.must(chunk);
      const auto bytes = shards.target.state.used_bytes();
      shards.target.restart();
      REQUIRE(shards.target.state.used_bytes() == bytes);
    }
    move.finish();
    CHECK((contents(shards.target, slot_b) == expected));
  }
}

TEST_CASE_FIXTURE(two_shards, "slots: the fields of a half-built hash may expire") {
  add_members(source, {"HSETEX", "{b}h", "PX", "10", "FIELDS", "100"}, 100, [](const std::string& number) {
    return std::vector<std::string>{number, "v"};
  });
  std::string survivors = "0";
  SUBCASE("all of them") {}
  SUBCASE("all but some") {
    source.run("HPERSIST {b}h FIELDS 2 3 4");
    source.run("HPEXPIRE {b}h 5000 FIELDS 1 5");
    survivors = "3";
  }
  slot_move move(source, target, slot_b, 30);
  while (!move.is_round_complete()) {
    target.must(move.next_chunk());
    target.wait(10);
    target.restart();
  }
  move.finish();
  CHECK(target.run("HLEN {b}h") == survivors);
  if (survivors != "0")
    CHECK(target.run("HPERSIST {b}h FIELDS 3 3 5 6") == "[-1 1 -2]");
}

TEST_CASE_FIXTURE(two_shards, "slots: a half-built hash may be empty while its next field spans chunks") {
  add_members(source, {"HSETEX", "{b}h", "PX", "10", "FIELDS", "9"}, 9, [](const std::string& number) {
    return std::vector<std::string>{number, std::string(100, 'v')};
  });
  source.run("HPERSIST {b}h FIELDS 1 3");
  slot_move move(source, target, slot_b, 30);
  while (!move.is_round_complete()) {
    target.must(move.next_chunk());
    target.wait(10);
    target.restart();
  }
  move.finish();
  CHECK(target.run("HLEN {b}h") == "1");
}

TEST_CASE("slots: a value that fills the target can be sent again, but none that exceeds it") {
  for (const auto& type : all_types) {
    CAPTURE(type);
    two_shards shards;
    add_value(shards.source, type, 2'000);
    const auto bytes = shards.source.state.used_bytes();
    shards.target.run(set_limit("maxmemory", bytes * 10 / 9));
    slot_move move(shards.source, shards.target, slot_b, 1'000);
    REQUIRE(try_round(move, shards.target) == "OK");
    shards.source.run(fmt::format("PEXPIRE {{b}}{} 100000", type));
    move.begin_round();
    REQUIRE(try_round(move, shards.target) == "OK");

    shards.target.run(set_limit("maxmemory", bytes / 2));
    shards.source.run(fmt::format("PERSIST {{b}}{}", type));
    move.begin_round();
    CHECK(try_round(move, shards.target) == "OOM slot 3300 does not fit into the target's 'maxmemory'");
    CHECK_FALSE(move.is_round_complete());
    CHECK(shards.target.state.used_bytes() == 0);
  }
}

TEST_CASE_FIXTURE(two_shards, "slots: an element that spans chunks is decoded once") {
  source.execute({"RPUSH", "{b}l", "first", std::string(1'000'000, 'v'), "last"});
  const auto expected = contents(source, slot_b);
  slot_move move(source, target, slot_b, 10'000);
  int large_steps = 0;
  while (!move.is_round_complete()) {
    const auto chunk = move.next_chunk();
    large_steps += peak_of([&] { target.must(chunk); }) > 100'000;
  }
  CHECK(large_steps == 1);
  move.finish();
  CHECK((contents(target, slot_b) == expected));
}

TEST_CASE_FIXTURE(two_shards, "slots: a chunk cannot make the target allocate without a limit") {
  slot_move move(source, target, slot_b);
  auto chunk = move.next_chunk();
  const auto reply_to = [&](std::string data) {
    chunk.data = std::move(data);
    return format_reply(target.change(chunk).reply);
  };
  CHECK(reply_to(std::string(store::max_chunk_bytes + 1, '\0')).starts_with("ERR invalid chunk: it has"));
  for (const std::uint64_t bytes : {std::uint64_t{1} << 30U, UINT64_MAX})
    CHECK(reply_to(snapshot_items(0, snapshot_items("list", "{b}", 0, 1, bytes)))
              .starts_with("OOM slot 3300 has an element of"));
  const auto empty_fields = snapshot_items("stream", "{b}", 0, 1, 0, 0, 0, 1, 1, 0, 1, 0, UINT64_MAX - 1) +
                            std::string(200'000, '\0');
  CHECK(peak_of([&] { CHECK(reply_to(snapshot_items(0, empty_fields)) == "OK"); }) < 2'500'000);
}

TEST_CASE_FIXTURE(two_shards, "slots: damage to any chunk of a half-built value crashes no target") {
  fill();
  slot_move move(source, target, slot_b, 16);
  std::vector<cluster::import_chunk> chunks;
  while (!move.is_round_complete())
    chunks.push_back(move.next_chunk());
  chunks.back().is_last = true;
  int failures = 0;
  for (std::size_t damaged = 0; damaged < chunks.size(); ++damaged)
    for (std::size_t offset = 0; offset < chunks[damaged].data.size(); ++offset)
      for (const char other : {'\0', '\3', '\xFF'}) {
        auto sent = chunks;
        sent[damaged].data[offset] = other;
        const auto is_staged = [&](const cluster::import_chunk& chunk) {
          const bool is_ok = target.change(chunk).reply == "+OK\r\n";
          if (chunk.number == damaged)
            target.restart();
          return is_ok;
        };
        if (std::ranges::all_of(sent, is_staged))
          target.must(cluster::discard_import{"source", sent[0].id, true});
        else
          ++failures;
        REQUIRE(target.state.used_bytes() == 0);
      }
  CHECK(failures > 100);
}

TEST_SUITE_END();

} // namespace troupe::test::slots
