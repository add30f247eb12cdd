#include "test/store/conversation.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

using namespace troupe;
using test::conversation;

namespace {

/// Feeds a snapshot to a reader in chunks, and returns the error, if any.
std::optional<std::string> complaint(const std::string& text, std::size_t piece) {
  const auto reader = kv::keyspace().make_reader();
  for (std::size_t end = piece; end < text.size(); end += piece)
    if (auto problem = reader->read(std::string_view(text).substr(0, end), false))
      return problem;
  return reader->read(text, true);
}

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("basic string commands set, get, increment and delete keys") {
  conversation().play(R"(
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
  conversation().play(R"(
    nonsense a b -> ERR unknown command 'nonsense', with args beginning with: 'a' 'b' 
    SET k -> ERR wrong number of arguments for 'set' command
    SET k v EX 0 -> ERR invalid expire time in 'set' command
    SET k v EX 10 PX 10 -> ERR syntax error
    DBSIZE -> 0
  )");
}

TEST_CASE("an expired key is invisible to all commands") {
  conversation().play(R"(
    SET k v PX 100 -> OK
    SET l v -> OK
    wait 99
    GET k -> "v"
    DBSIZE -> 2
    wait 1
    GET k -> nil
    DBSIZE -> 1
    .versions k -> [0]
    SET k v NX -> OK
  )");
}

TEST_CASE("the keyspace reports the next expiry and the reads that depend on it") {
  conversation c;
  c.play("SET k v PX 100 -> OK\n SET l v PX 200 -> OK");
  CHECK(c.state.next_change() == wall_time{c.now.ms + 100});
  const wall_time then{c.now.ms + 150};
  CHECK(c.state.waits_for_time({"GET", "k"}, then));
  CHECK(!c.state.waits_for_time({"GET", "k"}, {c.now.ms + 99}));
  CHECK(!c.state.waits_for_time({"GET", "l"}, then));
  CHECK(!c.state.waits_for_time({"GET", "none"}, then));
  CHECK(c.state.waits_for_time({"DBSIZE"}, then));
  CHECK(c.state.waits_for_time({".versions", "l", "k"}, then));
  CHECK(!c.state.waits_for_time({".in", "1", "DBSIZE"}, then));
  c.play("wait 150");
  CHECK(c.state.next_change() == wall_time{then.ms + 50});
  CHECK(!c.state.waits_for_time({"GET", "k"}, then));
}

TEST_CASE("databases are isolated from each other") {
  conversation().play(R"(
    SET k zero -> OK
    .in 15 SET k fifteen -> OK
    GET k -> "zero"
    .in 15 GET k -> "fifteen"
    .in 16 GET k -> ERR DB index is out of range
    .in 1 .in 1 GET k -> ERR .in requires a client command
  )");
}

TEST_CASE("a transaction executes only if no watched key has changed") {
  conversation c;
  c.play(R"(
    SET k 1 -> OK
    .versions k none -> [1 0]
    .transaction 2 0 k 1 0 none 0 2 INCR k 3 SET l v 2 INCR l 4 .in 3 GET k -> [2 OK ERR value is not an integer or out of range nil]
    .transaction 1 0 k 1 2 INCR k -> nil
    .transaction 1 0 none 1 2 INCR k -> nil
    GET k -> "2"
    .transaction 0 9 GET k -> ERR .transaction has an invalid argument count
  )");
}

TEST_CASE("a snapshot captures a point in time and loads in chunks") {
  conversation c;
  for (int n = 0; n < 2000; ++n)
    c.say("SET key" + std::to_string(n) + " value" + std::to_string(n));
  c.play(".in 7 SET long \"a b\" PX 5000 -> OK\n SET due v PX 10 -> OK\n wait 10");
  const auto whole = c.saved();

  std::string text;
  c.state.begin_saving();
  for (int n = 0; !c.state.save_some(text, 100); ++n) {
    c.say("SET key" + std::to_string(n % 2000) + " changed");
    c.say("SET another" + std::to_string(n) + " key");
    c.say("DEL key" + std::to_string((n * 7) % 2000));
  }
  CHECK(text == whole);

  const auto reader = c.state.make_reader();
  for (std::size_t end = 0; end < text.size(); end += 777)
    REQUIRE(!reader->read(std::string(text.substr(0, end)), false));
  REQUIRE(!reader->read(text, true));
  conversation other;
  other.play("SET old state -> OK");
  other.state.install(*reader);
  other.now = c.now;
  CHECK(other.saved() == whole);
  other.play(R"(
    DBSIZE -> 2000
    GET key1999 -> "value1999"
    .in 7 GET long -> "a b"
    wait 4990
    .in 7 GET long -> nil
  )");
  CHECK(other.state.all().all[7].items().empty()); // the expired key was also reclaimed
}

TEST_CASE("snapshot contents do not depend on the chunk size") {
  conversation c;
  for (const auto* command :
       {"SET s text", "RPUSH l a b c", "HSET h f v g w", "SADD t a b", "ZADD z 1 a 2 b", "XADD x 1-1 f v g w",
        "XADD x 2 f v", "XGROUP CREATE x one 0", "XGROUP CREATE x two 1",
        "XREADGROUP GROUP one me COUNT 1 STREAMS x >", "XADD y MAXLEN 0 5 f v"})
    c.say(command);
  const auto whole = c.saved();
  for (std::size_t bytes = 1; bytes <= whole.size(); ++bytes) {
    std::string text;
    c.state.begin_saving();
    while (!c.state.save_some(text, bytes)) {
    }
    CHECK(text == whole);
  }
}

TEST_CASE("large collections are snapshotted during writes and freed lazily") {
  conversation c;
  const auto fill = [&c] {
    for (int n = 0; n < 3000; ++n) {
      c.say(fmt::format("RPUSH list element{}", n));
      c.say(fmt::format("HSET hash field{} \"a longer value {}\"", n, n));
      c.say(fmt::format("SADD set member{}", n));
      c.say(fmt::format("ZADD zset {} member{}", n % 100 * 0.1, n));
      c.say(fmt::format("XADD stream {} field \"a longer value {}\"", n + 1, n));
    }
    c.say("XGROUP CREATE stream group 0");
    c.say("XREADGROUP GROUP group consumer STREAMS stream >");
  };
  fill();
  const auto whole = c.saved();
  std::string text;
  c.state.begin_saving();
  for (int n = 0; !c.state.save_some(text, 500); ++n) {
    c.say("LPOP list");
    c.say(fmt::format("LSET list 1500 {}", n));
    c.say(fmt::format("HDEL hash field{}", n));
    c.say("SPOP set");
    c.say(fmt::format("ZINCRBY zset 100 member{}", n));
    c.say(fmt::format("XDEL stream {}", n * 7));
    c.say(fmt::format("XACK stream group {}", n * 5));
    c.say("XTRIM stream MAXLEN 2500");
  }
  CHECK(text == whole);
  CHECK(!complaint(text, 10'000));
  const auto reader = c.state.make_reader();
  REQUIRE(!reader->read(text, true));
  c.state.install(*reader);
  CHECK(c.saved() == whole);

  for (const char* const command : {"DEL list hash set zset stream", "FLUSHALL", "SET list x"}) {
    CAPTURE(command);
    fill();
    while (!c.state.all().around.discarded.empty())
      c.state.free_some();
    c.say(command);
    int steps = 0;
    for (; !c.state.all().around.discarded.empty(); ++steps)
      c.say("PERSIST none");
    CHECK(steps > 30); // each command frees only a few elements
    c.say("FLUSHALL");
    CHECK(c.state.used_bytes() == 0);
  }
}

TEST_CASE("a corrupt snapshot is rejected with the reason and byte offset") {
  conversation c;
  c.play("SET k v -> OK\n SET l w PX 100 -> OK");
  const auto small = c.saved();
  CHECK(*complaint(small + "x", 1000) == "byte 79 of a snapshot of 80 bytes: trailing data");
  c.play("RPUSH list a b -> 2\n HSET hash a b -> 1\n SADD set a b -> 2\n ZADD zset 1 a 1.5 b -> 2\n"
         "XADD stream 1-0 f v -> \"1-0\"\n XGROUP CREATE stream g 0 -> OK\n"
         "XREADGROUP GROUP g c STREAMS stream > -> {\"stream\" [[\"1-0\" [\"f\" \"v\"]]]}");
  const auto text = c.saved();
  CHECK(!complaint(text, 3));
  CHECK(complaint("", 3));
  for (std::size_t n = 0; n < text.size(); ++n) {
    CHECK(complaint(text.substr(0, n), 7));
    for (const char other : {'0', '9', ' ', '\n', 'x'}) {
      auto damaged = text;
      damaged[n] = other;
      complaint(damaged, 7); // may parse as a different state, but must not crash
    }
  }
}

TEST_CASE("UTF-8 mode rejects commands that could split a character") {
  kv::keyspace state(kv::contents::text);
  const request_id nobody_asked;
  const auto apply = [&](const command& c) { return state.apply(c, {{1}, {1}, {}, nobody_asked}); };
  CHECK(apply({"SET", "k", "\xC3\xBC"}) == "+OK\r\n");
  CHECK(apply({"SETRANGE", "k", "1", "x"}) == "-ERR 'setrange' is not supported in UTF-8 mode\r\n");
  CHECK(apply({"SETBIT", "k", "0", "0"}).starts_with("-ERR 'setbit' is not supported"));
  CHECK(state.read({"GETRANGE", "k", "0", "0"}, {}).starts_with("-ERR"));
  CHECK(state.read({"GET", "k"}, {}) == "$2\r\n\xC3\xBC\r\n");
}
