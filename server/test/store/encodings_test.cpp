// Encodings and iteration order: they match Redis across every threshold, and survive a snapshot.

#include "server/test/store/keyspace_fixture.hpp"
#include "server/test/store/real_redis.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::encodings {

namespace {

using arg_list = std::vector<std::string>;

/// The commands for one kind of collection at the key `k`.
struct collection_kind {
  std::string type;
  std::string member_prefix; ///< empty for integers
  std::size_t max_packed;
  arg_list read_all;
  std::string remove;
  std::string scan;

  /// Members are distinct, and are added neither in numeric nor in lexicographic order.
  std::string member(std::size_t n) const {
    return member_prefix + std::to_string(static_cast<int>(n * 7'919 % 2'003) - 1'000);
  }
  arg_list add(const std::string& name, std::size_t variant = 0) const {
    if (type == "hash")
      return {"HSET", "k", name, std::string(variant % 65, 'v')};
    return type == "zset" ? arg_list{"ZADD", "k", std::to_string(variant % 7), name}
                          : arg_list{"SADD", "k", name};
  }
};

const collection_kind hashes{"hash", "f", 512, {"HGETALL", "k"}, "HDEL", "HSCAN"};
const collection_kind zsets{"zset", "m", 128, {"ZRANGE", "k", "0", "-1"}, "ZREM", "ZSCAN"};
const collection_kind intsets{"set", "", 512, {"SMEMBERS", "k"}, "SREM", "SSCAN"};
const collection_kind string_sets{"set", "m", 128, {"SMEMBERS", "k"}, "SREM", "SSCAN"};

/// Grows a collection across its size threshold, and shrinks it again.
std::vector<arg_list> crossing_size(const collection_kind& kind) {
  std::vector<arg_list> writes;
  for (std::size_t n = 0; n <= kind.max_packed; ++n) {
    writes.push_back(kind.add(kind.member(n), n));
    if (n % 16 == 15) { // also overwrite, and remove and add again, including when the listpack is full
      writes.push_back(kind.add(kind.member(n / 2), n));
      writes.push_back({kind.remove, "k", kind.member(n / 3)});
      writes.push_back(kind.add(kind.member(n / 3), n));
    }
  }
  writes.push_back({kind.remove, "k"});
  for (std::size_t n = 3; n <= kind.max_packed; ++n)
    writes.back().push_back(kind.member(n));
  return writes;
}

/// Adds and removes the longest member that can be packed, and then a longer one.
std::vector<arg_list> crossing_length(const collection_kind& kind) {
  std::vector<arg_list> writes{kind.add(kind.member(0)), kind.add(kind.member(1))};
  for (const auto& name : {std::string(64, 'x'), std::string(65, 'x')})
    writes.insert(writes.end(), {kind.add(name), {kind.remove, "k", name}});
  return writes;
}

std::vector<arg_list> crossing_value_length() {
  return {{"HSET", "k", "b", "1", "a", std::string(64, 'x')},
          {"HSETNX", "k", "a", std::string(65, 'x')},
          {"HSET", "k", "a", std::string(65, 'x')},
          {"HSET", "k", "a", "short"}};
}

void compare_with_redis(const real_redis& server, const collection_kind& kind,
                        const std::vector<arg_list>& writes) {
  real_redis::client redis(server);
  redis.execute({"FLUSHALL"});
  keyspace_fixture ours;
  for (std::size_t step = 0; step < writes.size(); ++step) {
    CAPTURE(kind.type);
    CAPTURE(step);
    REQUIRE(ours.execute(writes[step]) == redis.execute(writes[step]));
    const auto encoding = ours.run("OBJECT ENCODING k");
    REQUIRE(encoding == format_reply(redis.execute({"OBJECT", "ENCODING", "k"})));
    if (step % 50 != 0 && step + 6 < writes.size())
      continue;
    REQUIRE(format_reply(ours.execute(kind.read_all)) == format_reply(redis.execute(kind.read_all)));
    if (encoding == "\"listpack\"" || encoding == "\"intset\"") // raw replies include the order
      for (const auto& read : {kind.read_all, arg_list{kind.scan, "k", "0", "COUNT", "1"}})
        REQUIRE(ours.execute(read) == redis.execute(read));
  }
}

std::optional<std::string> load(keyspace_fixture& target, const std::string& snapshot) {
  const auto reader = target.state.make_snapshot_reader();
  auto error = reader->read(snapshot, true);
  if (!error)
    target.state.load_snapshot(*reader);
  return error;
}

void check_survives_snapshots(const collection_kind& kind, const std::vector<arg_list>& writes) {
  keyspace_fixture original;
  keyspace_fixture restored;
  for (std::size_t step = 0; step < writes.size(); ++step) {
    CAPTURE(kind.type);
    CAPTURE(step);
    REQUIRE(original.execute(writes[step]) == restored.execute(writes[step]));
    if (step % 100 != 0 && step + 6 < writes.size())
      continue;
    REQUIRE(!load(restored, restored.snapshot()));
    for (const auto& read :
         {kind.read_all, arg_list{"OBJECT", "ENCODING", "k"}, arg_list{"MEMORY", "USAGE", "k"}})
      REQUIRE(original.execute(read) == restored.execute(read));
  }
}

} // namespace

TEST_SUITE_BEGIN("encodings");

TEST_CASE("encodings and order match Redis across every threshold") {
  if (!has_redis())
    return;
  const real_redis server;
  for (const auto& kind : {hashes, zsets, intsets})
    compare_with_redis(server, kind, crossing_size(kind));
  for (const auto& kind : {hashes, zsets})
    compare_with_redis(server, kind, crossing_length(kind));
  compare_with_redis(server, hashes, crossing_value_length());
  if (server.version() >= redis_version{7, 2}) {
    compare_with_redis(server, string_sets, crossing_size(string_sets));
    compare_with_redis(server, string_sets, crossing_length(string_sets));
  }
}

TEST_CASE("small sets of strings are packed in insertion order, as in Redis 7.2") {
  keyspace_fixture fixture;
  fixture.check_transcript(R"(
    SADD k 10 -9223372036854775808 9 -2 -> 4
    SSCAN k 0 COUNT 1 -> ["0" ["-9223372036854775808" "-2" "9" "10"]]
    SISMEMBER k "" -> 0
    SADD k 007 1 -> 2
    SREM k 007 -> 1
    SSCAN k 0 COUNT 1 -> ["0" ["-9223372036854775808" "-2" "9" "10" "1"]]
    OBJECT ENCODING k -> "listpack"
    SUNIONSTORE copy k -> 5
    OBJECT ENCODING copy -> "intset"
  )");
  for (int n = 5; n < 128; ++n)
    fixture.run(fmt::format("SADD k m{}", n));
  fixture.check_transcript(fmt::format(R"(
    OBJECT ENCODING k -> "listpack"
    SADD k last -> 1
    OBJECT ENCODING k -> "hashtable"
    SADD copy {0} -> 1
    OBJECT ENCODING copy -> "listpack"
    SADD copy {0}x -> 1
    OBJECT ENCODING copy -> "hashtable"
  )",
                                       std::string(64, 'x')));
}

// The thresholds in the next two tests were measured with Valkey 9.1.
TEST_CASE("a list is a listpack for as many pushes as in Valkey") {
  const std::pair<std::string, int> first_quicklist[] = {{"a", 2'730},
                                                         {"1", 4'094},
                                                         {"200", 2'729},
                                                         {"5000", 2'047},
                                                         {"40000", 1'638},
                                                         {"10000000", 1'364},
                                                         {"9999999999", 819},
                                                         {std::string(63, 'x'), 126},
                                                         {std::string(64, 'x'), 123},
                                                         {std::string(126, 'x'), 63},
                                                         {std::string(8'185, 'x'), 2}};
  for (const auto& example : first_quicklist) {
    const auto& [element, count] = example;
    CAPTURE(example.second);
    keyspace_fixture fixture;
    arg_list push{"RPUSH", "k"};
    push.insert(push.end(), static_cast<std::size_t>(count - 1), element);
    fixture.execute(push);
    CHECK(fixture.run("OBJECT ENCODING k") == R"("listpack")");
    fixture.execute({"RPUSH", "k", element});
    CHECK(fixture.run("OBJECT ENCODING k") == R"("quicklist")");
  }
}

TEST_CASE("strings and streams have the encodings of Valkey") {
  keyspace_fixture fixture;
  fixture.check_transcript(fmt::format(R"(
    SET k 12 -> OK
    OBJECT ENCODING k -> "int"
    SET k 9223372036854775808 -> OK
    OBJECT ENCODING k -> "embstr"
    SET k {0} -> OK
    OBJECT ENCODING k -> "embstr"
    SET k {0} EX 100 -> OK
    OBJECT ENCODING k -> "raw"
    SET k {0}x -> OK
    OBJECT ENCODING k -> "raw"
    PFADD h a -> 1
    OBJECT ENCODING h -> "raw"
    XADD s 1-1 a b -> "1-1"
    OBJECT ENCODING s -> "stream"
  )",
                                       std::string(112, 'x')));
}

TEST_CASE("a snapshot restores encoding, order and memory usage") {
  for (const auto& kind : {hashes, zsets, intsets, string_sets}) {
    check_survives_snapshots(kind, crossing_size(kind));
    check_survives_snapshots(kind, crossing_length(kind));
  }
}

TEST_CASE("a snapshot is rejected if a member contradicts the encoding") {
  const auto rejects = [](std::string_view write, std::string_view from, const std::string& to) {
    keyspace_fixture fixture;
    fixture.run(write);
    auto snapshot = fixture.snapshot();
    return load(fixture, snapshot.replace(snapshot.find(from), from.size(), to)).has_value();
  };
  for (const auto* const write : {"HSET k a v b v", "SADD k a b", "ZADD k 1 a 2 b"}) {
    CAPTURE(write);
    CHECK(!rejects(write, "\001b", "\001c"));
    CHECK(rejects(write, "\001b", "\001a"));
    CHECK(rejects(write, "\001b", test::snapshot_items(std::string(65, 'b'))));
    CHECK(rejects(write, "listpack", "zipmaps!"));
  }
  CHECK(rejects("SADD k 5 7", "\0017", "\001x"));
  CHECK(rejects("SADD k 5 7", "\0017", "\0013"));
}

TEST_CASE("scan cursors are below 2^53") {
  keyspace_fixture fixture;
  for (int n = 0; n < 200; ++n)
    fixture.run(fmt::format("SADD k m{}", n));
  std::string cursor = "0";
  int calls = 0;
  do {
    const auto reply = fixture.execute({"SSCAN", "k", cursor, "COUNT", "1"});
    std::string_view rest = reply;
    store::next_token(rest);
    cursor = store::next_token(rest)->text;
    REQUIRE(std::stoull(cursor) < std::uint64_t{1} << 53);
  } while (++calls < 1'000 && cursor != "0");
  CHECK(calls == 200);
  CHECK(fixture.run("SSCAN k 18014398509481984") == R"(["0" []])");
}

TEST_CASE_FIXTURE(keyspace_fixture, "scan cursors survive the conversions of Lua") {
  for (int n = 0; n < 600; ++n)
    for (const auto* const line : {"SET m{} v", "HSET h m{} v", "SADD s m{}", "ZADD z 1 m{}"})
      run(fmt::format(fmt::runtime(line), n));
  for (const auto* const conversion : {"tonumber(c)", "tostring(tonumber(c))", "cjson.encode(c + 0)"})
    for (const auto* const call : {"'SCAN', c, 'MATCH', 'm*'", "'HSCAN', 'h', c, 'NOVALUES'",
                                   "'SSCAN', 's', c", "'ZSCAN', 'z', c, 'NOSCORES'"}) {
      const auto script = fmt::format("local c, n = 0, 0 repeat local r = redis.call({}) c = r[1] c = {} "
                                      "assert(c + 0 == r[1] + 0) n = n + #r[2] until r[1] == '0' return n",
                                      call, conversion);
      CHECK_MESSAGE(execute({"EVAL_RO", script, "0"}) == ":600\r\n", script);
    }
  for (const std::string cursor : {"1e5", "-1e+15", "0e+15", "1e+16", "99999e+15", "e+15", "1.5"})
    CHECK(run("SCAN " + cursor) == "ERR invalid cursor");
}

TEST_SUITE_END();

} // namespace troupe::test::encodings
