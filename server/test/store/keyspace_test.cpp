#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::keyspace_test {

namespace {

/// Feeds a snapshot to a reader in chunks, and returns the error, if any.
std::optional<std::string> load_error(const std::string& text, std::size_t chunk_size) {
  return test::read_in_chunks(*store::keyspace().make_snapshot_reader(), text, chunk_size);
}

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("basic string commands set, get, increment and delete keys") {
  keyspace_fixture().check_transcript(R"(
    GET k -> nil
    SET k v -> OK
    get K -> nil
    gEt k -> "v"
    SET k w NX -> nil
    SET k w XX GET -> "v"
    SET k x IFEQ v -> nil
    SET k x IFEQ w -> OK
    SET n 41 -> OK
    INCR n -> 42
    INCRBY k 1 -> ERR value is not an integer or out of range
    EXISTS k n none k -> 3
    DEL k none -> 1
    DBSIZE -> 1
  )");
}

TEST_CASE("invalid commands are rejected without effect") {
  keyspace_fixture().check_transcript(R"(
    nonsense a b -> ERR unknown command 'nonsense', with args beginning with: 'a' 'b' 
    SET k -> ERR wrong number of arguments for 'set' command
    SET k v EX 0 -> ERR invalid expire time in 'set' command
    SET k v EX 10 PX 10 -> ERR syntax error
    DBSIZE -> 0
  )");
}

TEST_CASE("an expired key is invisible to all commands") {
  keyspace_fixture().check_transcript(R"(
    SET k v PX 100 -> OK
    SET l v -> OK
    wait 99
    GET k -> "v"
    DBSIZE -> 2
    wait 1
    GET k -> nil
    DBSIZE -> 1
    SET k v NX -> OK
  )");
}

TEST_CASE("the keyspace reports the next expiry and the reads that depend on it") {
  keyspace_fixture fixture;
  fixture.check_transcript("SET k v PX 100 -> OK\n SET l v PX 200 -> OK");
  CHECK(fixture.state.next_expiry() == wall_time{fixture.now.ms + 100});
  const wall_time later{fixture.now.ms + 150};
  CHECK(fixture.state.needs_expiry(0, cluster::run_command{{"GET", "k"}}, later));
  CHECK(!fixture.state.needs_expiry(0, cluster::run_command{{"GET", "k"}}, {fixture.now.ms + 99}));
  CHECK(!fixture.state.needs_expiry(0, cluster::run_command{{"GET", "l"}}, later));
  CHECK(!fixture.state.needs_expiry(0, cluster::run_command{{"GET", "none"}}, later));
  CHECK(fixture.state.needs_expiry(0, cluster::run_command{{"DBSIZE"}}, later));
  CHECK(fixture.state.needs_expiry(0, cluster::by_node(cluster::watch_keys{{"l", "k"}}), later));
  CHECK(!fixture.state.needs_expiry(1, cluster::run_command{{"DBSIZE"}}, later));
  CHECK(fixture.state.read(0, cluster::by_node(cluster::watch_keys{{"k"}}), later, {}).reply ==
        "*1\r\n:0\r\n");
  fixture.check_transcript("wait 150");
  CHECK(fixture.state.next_expiry() == wall_time{later.ms + 50});
  CHECK(!fixture.state.needs_expiry(0, cluster::run_command{{"GET", "k"}}, later));
}

TEST_CASE("databases are isolated from each other") {
  keyspace_fixture().check_transcript(R"(
    SET k zero -> OK
    select 15
    SET k fifteen -> OK
    GET k -> "fifteen"
    select 0
    GET k -> "zero"
  )");
}

TEST_CASE("a transaction executes only if no watched key has changed") {
  keyspace_fixture fixture;
  fixture.run("SET k 1");
  CHECK(fixture.run(cluster::by_node(cluster::watch_keys{{"k", "none"}})) == "[1 0]");
  auto transaction = test::multi({"INCR k", "SET l v", "INCR l"});
  transaction.commands.push_back({3, {"GET", "k"}});
  transaction.watched = {{0, "k", 1}, {0, "none", 0}};
  CHECK(fixture.run(transaction) == "[2 OK ERR value is not an integer or out of range nil]");
  CHECK(fixture.run(transaction) == "nil");
  transaction.watched = {{0, "none", 1}};
  CHECK(fixture.run(transaction) == "nil");
  CHECK(fixture.run("GET k") == "\"2\"");
}

TEST_CASE("a snapshot captures a point in time and loads in chunks") {
  keyspace_fixture fixture;
  for (int n = 0; n < 2000; ++n)
    fixture.run("SET key" + std::to_string(n) + " value" + std::to_string(n));
  fixture.check_transcript(
      "select 7\n SET long \"a b\" PX 5000 -> OK\n select 0\n SET due v PX 10 -> OK\n wait 10");
  const auto expected = fixture.snapshot();

  std::string text;
  const auto writer = fixture.state.take_snapshot();
  for (int n = 0; !writer->write_chunk(text, 100); ++n) {
    fixture.run("SET key" + std::to_string(n % 2000) + " changed");
    fixture.run("SET another" + std::to_string(n) + " key");
    fixture.run("DEL key" + std::to_string((n * 7) % 2000));
  }
  CHECK(text == expected);

  const auto reader = fixture.state.make_snapshot_reader();
  REQUIRE(!test::read_in_chunks(*reader, text, 777));
  keyspace_fixture other;
  other.check_transcript("SET old state -> OK");
  other.state.load_snapshot(*reader);
  other.now = fixture.now;
  CHECK(other.snapshot() == expected);
  other.check_transcript(R"(
    DBSIZE -> 2000
    GET key1999 -> "value1999"
    select 7
    GET long -> "a b"
    wait 4990
    GET long -> nil
  )");
  CHECK(other.state.state().databases[7].items().empty()); // the expired key was also reclaimed
}

TEST_CASE("snapshot contents do not depend on the chunk size") {
  keyspace_fixture fixture;
  for (const auto* command :
       {"SET s text", "RPUSH l a b c", "HSET h f v g w", "SADD t a b", "ZADD z 1 a 2 b", "XADD x 1-1 f v g w",
        "XADD x 2 f v", "XGROUP CREATE x one 0", "XGROUP CREATE x two 1",
        "XREADGROUP GROUP one me COUNT 1 STREAMS x >", "XADD y MAXLEN 0 5 f v"})
    fixture.run(command);
  const auto expected = fixture.snapshot();
  for (std::size_t bytes = 1; bytes <= expected.size(); ++bytes) {
    std::string text;
    const auto writer = fixture.state.take_snapshot();
    while (!writer->write_chunk(text, bytes)) {
    }
    CHECK(text == expected);
  }
}

TEST_CASE("large collections are snapshotted during writes and freed lazily") {
  keyspace_fixture fixture;
  const auto fill = [&fixture] {
    for (int n = 0; n < 3000; ++n) {
      fixture.run(fmt::format("RPUSH list element{}", n));
      fixture.run(fmt::format("HSET hash field{} \"a longer value {}\"", n, n));
      fixture.run(fmt::format("SADD set member{}", n));
      fixture.run(fmt::format("ZADD zset {} member{}", n % 100 * 0.1, n));
      fixture.run(fmt::format("XADD stream {} field \"a longer value {}\"", n + 1, n));
    }
    fixture.run("XGROUP CREATE stream group 0");
    fixture.run("XREADGROUP GROUP group consumer STREAMS stream >");
  };
  fill();
  const auto expected = fixture.snapshot();
  std::string text;
  auto writer = fixture.state.take_snapshot();
  for (int n = 0; !writer->write_chunk(text, 500); ++n) {
    fixture.run("LPOP list");
    fixture.run(fmt::format("LSET list 1500 {}", n));
    fixture.run(fmt::format("HDEL hash field{}", n));
    fixture.run("SPOP set");
    fixture.run(fmt::format("ZINCRBY zset 100 member{}", n));
    fixture.run(fmt::format("XDEL stream {}", n * 7));
    fixture.run(fmt::format("XACK stream group {}", n * 5));
    fixture.run("XTRIM stream MAXLEN 2500");
  }
  writer.reset();
  CHECK(text == expected);
  CHECK(!load_error(text, 10'000));
  const auto reader = fixture.state.make_snapshot_reader();
  REQUIRE(!reader->read(text, true));
  fixture.state.load_snapshot(*reader);
  CHECK(fixture.snapshot() == expected);

  for (const char* const command :
       {"DEL list hash set zset stream", "FLUSHALL", "MSET list x hash x set x zset x"}) {
    CAPTURE(command);
    fill();
    while (!fixture.state.state().shared.lazy_free.empty())
      fixture.state.advance_time(fixture.now);
    fixture.run(command);
    int steps = 0;
    for (; !fixture.state.state().shared.lazy_free.empty(); ++steps)
      fixture.run("PERSIST none");
    CHECK(steps > 1); // each entry frees a bounded number of elements
    fixture.run("FLUSHALL");
    CHECK(fixture.state.used_bytes() == 0);
  }
}

TEST_CASE("a corrupt snapshot is rejected with the reason and byte offset") {
  keyspace_fixture fixture;
  fixture.check_transcript("SET k v -> OK\n SET l w PX 100 -> OK");
  const auto small = fixture.snapshot();
  CHECK(*load_error(small + "x", 1000) ==
        fmt::format("byte {} of the snapshot: trailing data", small.size()));
  fixture.check_transcript(
      "RPUSH list a b -> 2\n HSET hash a b -> 1\n SADD set a b -> 2\n ZADD zset 1 a 1.5 b -> 2\n"
      "XADD stream 1-0 f v -> \"1-0\"\n XGROUP CREATE stream g 0 -> OK\n"
      "XREADGROUP GROUP g c STREAMS stream > -> {\"stream\" [[\"1-0\" [\"f\" \"v\"]]]}");
  const auto text = fixture.snapshot();
  CHECK(!load_error(text, 3));
  CHECK(load_error("", 3));
  for (std::size_t n = 0; n < text.size(); ++n) {
    CHECK(load_error(text.substr(0, n), 7));
    for (const char other : {'\0', '\1', 'x', '\x80', '\xFF'}) {
      auto corrupt = text;
      corrupt[n] = other;
      load_error(corrupt, 7); // may parse as a different state, but must not crash
    }
  }
}

} // namespace troupe::test::keyspace_test
