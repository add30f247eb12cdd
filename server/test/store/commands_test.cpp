// Edge cases of each data type. redis_comparison_test.cpp covers all commands and options.

#include "server/store/dispatch/commands.hpp"
#include "server/store/dispatch/relative_ttl.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <map>
#include <set>

namespace troupe::test::store_commands_test {

namespace {

/// Extracts the cursor from a SCAN reply.
std::string cursor_of(std::string_view reply) {
  store::next_token(reply);
  return std::string(store::next_token(reply)->text);
}

} // namespace

TEST_SUITE_BEGIN("commands");

TEST_CASE("the command table resolves names and key positions") {
  for (const auto* const info : store::all_commands()) {
    CAPTURE(info->name);
    CHECK(store::find_command(info->name) == info);
    CHECK(bool(info->handler));
    CHECK(!info->summary.empty());
    CHECK(info->arity != 0);
    for (const auto& spec : info->keys)
      if (std::holds_alternative<store::key_spec::unknown>(spec.begin_search))
        CHECK(bool(info->custom_key_finder));
  }
  const std::vector<std::string_view> args{"mset", "a", "1", "b", "2"};
  CHECK(store::key_positions(*store::find_command(args), args) == std::vector<std::size_t>{1, 3});
  const std::vector<std::string_view> with_numkeys{"ZUNION", "2", "a", "b", "WITHSCORES"};
  CHECK(store::key_positions(*store::find_command(with_numkeys), with_numkeys) ==
        std::vector<std::size_t>{2, 3});
  const std::vector<std::string_view> read{"xreadgroup", "GROUP", "streams", "c", "streams",
                                           "a",          "b",     ">",       ">"};
  CHECK(store::key_positions(*store::find_command(read), read) == std::vector<std::size_t>{5, 6});
  const std::vector<std::string_view> subcommand{"object", "encoding", "k"};
  CHECK(store::display_name(*store::find_command(subcommand)) == "object|encoding");
}

TEST_CASE("only commands that can count from now may set a relative TTL") {
  const auto may_set = [](const command& args) {
    return store::may_set_relative_ttl(cluster::run_command{args});
  };
  CHECK(may_set({"set", "k", "v", "px", "1"}));
  CHECK(may_set({"EXPIRE", "k", "1"}));
  CHECK(may_set({"EVAL", "return 1", "0"}));
  CHECK_FALSE(may_set({"SET", "k", "v", "PXAT", "1"}));
  CHECK_FALSE(may_set({"LPUSH", "k", "EX"}));
}

TEST_CASE("released cluster versions gain no new commands") {
  const auto is_released = [](const auto* info) { return info->version <= cluster::oldest_peer_version; };
  CHECK(std::ranges::count_if(store::all_commands(), is_released) == 229);
}

TEST_CASE("SET clears the TTL and in-place updates keep it") {
  keyspace_fixture().check_transcript(R"(
    SET k 1 PX 1000 -> OK
    INCR k -> 2
    APPEND k 0 -> 2
    PTTL k -> 1000
    SET k 3 KEEPTTL -> OK
    PTTL k -> 1000
    SET k 4 -> OK
    PTTL k -> -1
    PTTL none -> -2
  )");
}

TEST_CASE("EXPIRE and PERSIST set, update and clear a TTL") {
  keyspace_fixture().check_transcript(R"(
    SET k v -> OK
    EXPIRE k 100 GT -> 0
    EXPIRE k 100 LT -> 1
    EXPIRE k 200 NX -> 0
    EXPIRE k 200 GT -> 1
    TTL k -> 200
    PERSIST k -> 1
    PERSIST k -> 0
    EXPIRE k -1 -> 1
    EXISTS k -> 0
    SET k v PX 10 -> OK
    RENAME k l -> OK
    wait 10
    EXISTS l -> 0
  )");
}

TEST_CASE("integer overflow is rejected and float increments are platform-independent") {
  keyspace_fixture().check_transcript(R"(
    SET n 9223372036854775807 -> OK
    INCR n -> ERR increment or decrement would overflow
    GET n -> "9223372036854775807"
    DECRBY n -9223372036854775808 -> ERR decrement would overflow
    SET f 10.5 -> OK
    INCRBYFLOAT f 0.1 -> "10.6"
    INCRBYFLOAT f 1234.1 -> "1244.69999999999999996"
    INCRBYFLOAT f 1e5000 -> ERR value is not a valid float
    HINCRBYFLOAT h f -1.1 -> "-1.1"
  )");
}

TEST_CASE("MSETEX sets all of its keys or none, with one TTL") {
  keyspace_fixture().check_transcript(R"(
    MSETEX 2 a 1 b 2 PX 1000 -> 1
    PTTL b -> 1000
    MSETEX 2 a 3 c 3 NX -> 0
    MSETEX 2 a 3 c 3 XX -> 0
    MGET a c -> ["1" nil]
    MSETEX 2 a 4 c 4 KEEPTTL -> 1
    PTTL a -> 1000
    PTTL c -> -1
    MSETEX 1 a EX XX -> 1
    PTTL a -> -1
    MSETEX 2 b 5 d 5 PXAT 1 -> 1
    EXISTS b d -> 0
    MSETEX 0 a 1 -> ERR invalid numkeys value or out of range
    MSETEX 2 a 1 b -> ERR syntax error
    MSETEX 1 a 1 NX XX -> ERR syntax error
    MSETEX 1 a 1 EX 1 KEEPTTL -> ERR syntax error
    MSETEX 1 a 1 NX EX 0 -> ERR invalid expire time in 'msetex' command
  )");
}

TEST_CASE("SET IFEQ and DELIFEQ implement a lock without scripts") {
  keyspace_fixture().check_transcript(R"(
    SET lock me NX PX 1000 -> OK
    SET lock you NX PX 1000 -> nil
    DELIFEQ lock you -> 0
    SET lock me IFEQ me PX 2000 -> OK
    PTTL lock -> 2000
    DELIFEQ lock me -> 1
    SET lock you IFEQ me -> nil
    EXISTS lock -> 0
  )");
}

TEST_CASE("blocking commands return immediately at the keyspace level") {
  keyspace_fixture().check_transcript(R"(
    BLPOP l m 0 -> nil
    BLMOVE l m LEFT LEFT 0 -> nil
    BZMPOP 0 1 z MIN -> nil
    BLPOP l x -> ERR timeout is not a float or out of range
    BLPOP l -1 -> ERR timeout is negative
    BLPOP l 0x7FFFFFFFFFFFFF -> ERR timeout is out of range
    RPUSH m a b c -> 3
    BLPOP l m 0 -> ["m" "a"]
    BLMPOP 0 2 l m RIGHT COUNT 5 -> ["m" ["c" "b"]]
    ZADD z 1.5 a -> 1
    BZPOPMAX y z 0 -> ["z" "a" 1.5]
  )");
}

TEST_CASE("empty collections are deleted and type mismatches return WRONGTYPE") {
  keyspace_fixture().check_transcript(R"(
    RPUSH l a b c -> 3
    LRANGE l 0 -1 -> ["a" "b" "c"]
    LMOVE l l LEFT RIGHT -> "a"
    LPOP l 5 -> ["b" "c" "a"]
    EXISTS l -> 0
    HSET h f v g w -> 2
    HGETALL h -> {"f" "v" "g" "w"}
    GET h -> WRONGTYPE Operation against a key holding the wrong kind of value
    SET h v GET -> WRONGTYPE Operation against a key holding the wrong kind of value
    HDEL h f g none -> 2
    TYPE h -> none
    SADD s 1 2 -> 2
    SMOVE s t 1 -> 1
    SREM s 2 -> 1
    KEYS * -> ["t"]
    ZADD z 2 b 1 a 1 c -> 3
    ZRANGE z 0 -1 WITHSCORES -> [["a" 1] ["c" 1] ["b" 2]]
    ZREMRANGEBYSCORE z -inf (2 -> 2
    ZPOPMAX z -> ["b" 2]
    DBSIZE -> 1
  )");
}

TEST_CASE("bit range arguments are validated in the same order as in Redis") {
  keyspace_fixture().check_transcript(R"(
    SET k a -> OK
    BITPOS k 0 0 x y -> ERR syntax error
    BITCOUNT k 0 x BIT -> ERR value is not an integer or out of range
    BITCOUNT none 0 1 y -> ERR syntax error
    BITPOS none 0 x -> ERR value is not an integer or out of range
    BITCOUNT k -1 -2 -> 0
    BITCOUNT k -1 -> 3
  )");
}

TEST_CASE("SORT weights and score bounds are parsed like strtod") {
  keyspace_fixture().check_transcript(R"(
    RPUSH l b a -> 2
    SET wa 0x10 -> OK
    SET wb " 17" -> OK
    SORT l BY w* -> ["a" "b"]
    SET wb 1e400 -> OK
    SORT l BY w* -> ERR One or more scores can't be converted into double
    ZADD z 2 m -> 1
    ZCOUNT z 0x1 1e400 -> 1
  )");
}

TEST_CASE("0 times an infinite weight is 0, and in an intersection makes the whole sum 0") {
  keyspace_fixture().check_transcript(R"(
    ZADD a 2 m -> 1
    ZADD b 0 m 1 n -> 2
    ZUNION 2 a b WEIGHTS 1 inf WITHSCORES -> [["m" 2] ["n" inf]]
    ZINTER 2 a b WEIGHTS 1 inf WITHSCORES -> [["m" 0]]
    ZINTER 2 a b WEIGHTS 1 inf AGGREGATE MAX WITHSCORES -> [["m" 2]]
  )");
}

TEST_CASE("generated stream IDs follow log time and are monotonic") {
  keyspace_fixture().check_transcript(R"(
    XADD x * f v -> "1000000-0"
    XADD x * f v -> "1000000-1"
    wait 5
    XADD x * f v -> "1000005-0"
    XADD x 2000000-* f v -> "2000000-0"
    XADD x * f v -> "2000000-1"
    XADD x 5 f v -> ERR The ID specified in XADD is equal or smaller than the target stream top item
    XTRIM x MAXLEN 0 -> 5
    TYPE x -> stream
    XADD x * f v -> "2000000-2"
    XADD x 18446744073709551615-18446744073709551615 f v -> "18446744073709551615-18446744073709551615"
    XADD x * f v -> ERR The stream has exhausted the last possible ID, unable to add more items
  )");
}

TEST_CASE("approximate XTRIM removes only whole blocks") {
  keyspace_fixture fixture;
  for (int n = 1; n <= 250; ++n)
    fixture.run(fmt::format("XADD x {} f v", n));
  fixture.check_transcript(R"(
    XTRIM x MAXLEN ~ 160 -> 0
    XTRIM x MAXLEN ~ 150 -> 100
    XTRIM x MINID ~ 201 LIMIT 99 -> 0
    XTRIM x MINID ~ 201 -> 100
    XTRIM x MAXLEN 49 -> 1
    XTRIM x MAXLEN ~ 0 -> 49
  )");
}

TEST_CASE("approximate trimming keeps few surplus entries if they are large") {
  keyspace_fixture fixture;
  for (int n = 0; n < 115; ++n) {
    fixture.run("XADD x MAXLEN ~ 20 * f " + std::string(200, 'v'));
    const auto length = std::stoi(fixture.run("XLEN x"));
    CHECK(length >= std::min(n + 1, 20));
    CHECK(length <= 40);
  }
}

TEST_CASE("a group's lag does not count entries that were trimmed unread") {
  keyspace_fixture fixture;
  for (int n = 1; n <= 4; ++n)
    fixture.run(fmt::format("XADD x {} f v", n));
  fixture.run("XGROUP CREATE x g 0");
  const std::pair<const char*, const char*> steps[] = {{"XREADGROUP GROUP g c COUNT 1 STREAMS x >", "3"},
                                                       {"XTRIM x MAXLEN 1", "1"},
                                                       {"XREADGROUP GROUP g c STREAMS x >", "0"},
                                                       {"XADD x 5 f v", "1"},
                                                       {"XADD x 6 f v", "2"},
                                                       {"XDEL x 5", "nil"},
                                                       {"XREADGROUP GROUP g c STREAMS x >", "0"}};
  for (const auto& [line, lag] : steps) {
    fixture.run(line);
    const auto info = fixture.run("XINFO GROUPS x");
    CHECK_MESSAGE(info.find(fmt::format("\"lag\" {} ", lag)) != std::string::npos, info);
  }
}

TEST_CASE("the options and errors that Redis 7.0 lacks") {
  keyspace_fixture().check_transcript(R"(
    ZADD z 0.1 a 2 b -> 2
    ZRANK z a WITHSCORE -> [0 0.1]
    ZREVRANK z a WITHSCORE -> [1 0.1]
    ZRANK z c WITHSCORE -> nil
    ZSCAN z 0 NOSCORES MATCH a -> ["0" ["a"]]
    HSET h f v -> 1
    HSCAN h 0 NOVALUES -> ["0" ["f"]]
    SCAN 0 NOVALUES -> ERR NOVALUES option can only be used in HSCAN
    SCAN 0 TYPE x -> ERR unknown type name 'x'
    XREAD STREAMS x + -> nil
    XADD x 1 f v -> "1-0"
    XADD x 2 f w -> "2-0"
    XREAD STREAMS x + -> {"x" [["2-0" ["f" "w"]]]}
    XDEL x 2 -> 1
    XREAD STREAMS x + -> {"x" [["1-0" ["f" "v"]]]}
    XSETID x 1 -> ERR The ID specified in XSETID is smaller than current max_deleted_entry_id
    XGROUP CREATE x g $ -> OK
    XREADGROUP GROUP g c STREAMS x > -> nil
    XINFO CONSUMERS x g -> [{"idle" 0 "inactive" -1 "name" "c" "pending" 0}]
  )");
}

TEST_CASE("doubles are written in their shortest form") {
  for (const std::string text : {"0", "-0", "0.1", "-1234.5", "0.000001", "1e-7", "1.2345e-4", "0.0012345678",
                                 "1.23456789012e+4", "0.30000000000000004", "100000000000000000", "1e+19",
                                 "12345678901230000000", "1e+300", "5e-324", "-inf", "nan"})
    CHECK(store::format_double(std::strtod(text.c_str(), nullptr)) == text);
  // From 10,000 on, more than six decimals need an exponent.
  for (const std::string text : {"9999.0000001", "10000.000001", "1.00000000001e+4", "0.001", "9.9999e-4"})
    CHECK(store::format_double(std::strtod(text.c_str(), nullptr)) == text);
}

TEST_CASE("a stream entry stays pending for its consumer until acknowledged or claimed") {
  keyspace_fixture().check_transcript(R"(
    XADD x 1 f v -> "1-0"
    XADD x 2 f w -> "2-0"
    XGROUP CREATE x g 0 -> OK
    XREADGROUP GROUP g one COUNT 1 STREAMS x > -> {"x" [["1-0" ["f" "v"]]]}
    wait 100
    XREADGROUP GROUP g two STREAMS x > -> {"x" [["2-0" ["f" "w"]]]}
    XREADGROUP GROUP g two STREAMS x > -> nil
    wait 50
    XPENDING x g - + 10 -> [["1-0" "one" 150 1] ["2-0" "two" 50 1]]
    XPENDING x g IDLE 100 - + 10 -> [["1-0" "one" 150 1]]
    XAUTOCLAIM x g two 100 0 -> ["0-0" [["1-0" ["f" "v"]]] []]
    XREADGROUP GROUP g one STREAMS x 0 -> {"x" []}
    XACK x g 1 2 3 -> 2
    XPENDING x g -> [0 nil nil nil]
    XINFO CONSUMERS x g -> [{"idle" 0 "inactive" 150 "name" "one" "pending" 0} {"idle" 0 "inactive" 0 "name" "two" "pending" 0}]
  )");
}

TEST_CASE("SCAN returns every key that exists throughout the iteration") {
  keyspace_fixture fixture;
  for (int n = 0; n < 1000; ++n)
    fixture.run(fmt::format("SET key{} {}", n, n));
  std::set<std::string> seen;
  std::string cursor = "0";
  int step = 0;
  do {
    std::string_view rest;
    const auto reply = fixture.execute({"SCAN", cursor, "COUNT", "7"});
    cursor = cursor_of(reply);
    CHECK(std::stoull(cursor) < std::uint64_t{1} << 63);
    rest = reply;
    while (const auto token = store::next_token(rest))
      seen.emplace(token->text);
    fixture.run(fmt::format("DEL key{}", 500 + step));
    fixture.run(fmt::format("SET new{} v", step++));
  } while (cursor != "0");
  for (int n = 0; n < 500; ++n)
    CHECK(seen.contains(fmt::format("key{}", n)));
}

TEST_CASE("SPOP picks the same members on every replica") {
  keyspace_fixture first;
  keyspace_fixture second;
  std::set<std::string> popped;
  for (int n = 0; n < 100; ++n) {
    for (auto* const fixture : {&first, &second})
      fixture->run(fmt::format("SADD s {}", n));
    if (n == 50)
      CHECK(second.run("RANDOMKEY") == "\"s\""); // a local read must not affect later writes
    if (n % 3 == 2) {
      const auto member = first.run("SPOP s");
      CHECK(member == second.run("SPOP s"));
      popped.insert(member);
    }
  }
  CHECK(popped.size() == 33);
  CHECK(checksum(first.state) == checksum(second.state));
}

TEST_CASE("HyperLogLog commands estimate cardinality and reject invalid values") {
  keyspace_fixture fixture;
  fixture.check_transcript(R"(
    PFADD p a b a -> 1
    PFADD p b -> 0
    PFCOUNT p -> 2
    PFADD q b c -> 1
    PFCOUNT p q nothing -> 3
    PFMERGE all p q -> OK
    PFCOUNT all -> 3
    SET s HYLL -> OK
    PFADD s a -> WRONGTYPE Key is not a valid HyperLogLog string value.
    APPEND p x -> 25
    PFCOUNT p -> INVALIDOBJ Corrupted HLL object detected
    PFMERGE q p -> INVALIDOBJ Corrupted HLL object detected
    PFCOUNT q -> 2
  )");
  for (int n = 0; n < 100'000; ++n)
    fixture.execute({"PFADD", "many", std::to_string(n)});
  CHECK(std::abs(std::stoi(fixture.run("PFCOUNT many")) - 100'000) < 2'000);
  CHECK(fixture.run("STRLEN many") == "12304");
}

TEST_CASE("oversized replies and strings are rejected") {
  keyspace_fixture().check_transcript(R"(
    SADD s a -> 1
    SRANDMEMBER s -9223372036854775807 -> ERR reply exceeds max-reply-size (67108864 bytes). Read the data in parts, or pipeline without MULTI.
    SETRANGE k 536870912 x -> ERR string exceeds maximum allowed size (proto-max-bulk-len)
    EXISTS k -> 0
  )");
}

} // namespace troupe::test::store_commands_test
