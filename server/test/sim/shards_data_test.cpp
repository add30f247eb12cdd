// What a move does to values, times and memory.

#include "server/test/sim/shards_fixture.hpp"

namespace troupe::test::shards_data_test {

using namespace std::chrono_literals;

namespace {

/// The last integer in a reply.
std::int64_t last_integer(std::string_view reply) {
  return testkit::wire::leading_number(reply.substr(reply.rfind(':') + 1));
}

/// The replies to the commands that list or count keys.
std::string keys_of(shards_fixture& shards, std::size_t index) {
  return shards.call(index, fmt::format("DBSIZE\r\nKEYS *\r\nSCAN 0\r\nRANDOMKEY\r\nINFO keyspace\r\n"
                                        "CLUSTER COUNTKEYSINSLOT {0}\r\nCLUSTER GETKEYSINSLOT {0} 10",
                                        shards_fixture::hot_slot));
}

} // namespace

TEST_CASE_FIXTURE(shards_fixture, "shards: values of every type arrive equal, also across several chunks") {
  std::string push = "RPUSH {b}list";
  for (int i = 0; i < 1'500; ++i)
    push += fmt::format(" {}", i * 7'919);
  REQUIRE(call(source, push) == ":1500\r\n");
  call(source,
       "SADD {b}set a b 1\r\nZADD {b}zset 1.5 a -inf b\r\nHSET {b}hash f 1 g 2\r\n"
       "HEXPIRE {b}hash 1000 FIELDS 1 f\r\nXADD {b}stream 1-1 f v\r\nXADD {b}stream 2-1 f w\r\n"
       "XGROUP CREATE {b}stream group 0\r\nXREADGROUP GROUP group worker COUNT 1 STREAMS {b}stream >");
  fill();
  const std::string reads =
      "LRANGE {b}list 0 -1\r\nSMEMBERS {b}set\r\nZRANGE {b}zset 0 -1 WITHSCORES\r\nHGETALL {b}hash\r\n"
      "XRANGE {b}stream - +\r\nXPENDING {b}stream group\r\nXINFO GROUPS {b}stream";
  const auto before = call(source, reads);
  REQUIRE(before.starts_with("*1500\r\n"));
  REQUIRE(move(source, target) == ok);
  CHECK(call(follower(target), reads) == before);
  check_filled();
  CHECK(call(source, "DBSIZE") == ":0\r\n");
}

TEST_CASE("shards: a move is cancelled if its target restarts with a clock that is ahead") {
  shards_fixture shards({.replicas = 1});
  shards.fill();
  const auto asked = shards.hold(move_stage::copying);
  shards.crash_shard(shards.target);
  shards.shard(shards.target).set_clock_skew({0}, 1h);
  shards.shard(shards.target).start_all();
  shards.run_for(100ms);
  shards.proceed();
  CHECK(is_error(shards.await_reply(asked), "its clock has jumped"));
  shards.settle();
  shards.check_filled();
}

TEST_CASE("shards: a move keeps TTLs and idle times, whatever the clocks of the target say") {
  for (const auto offset : {1h, -1h}) {
    shards_fixture shards({.target_clock_offset = offset});
    const auto start = shards.now();
    shards.call(0, "SET {b}k v PX 10000\r\nHSET {b}h f 1 g 2\r\nHPEXPIRE {b}h 10000 FIELDS 1 f\r\n"
                   "XADD {b}s 1-1 f v\r\nXGROUP CREATE {b}s g 0\r\nXREADGROUP GROUP g c STREAMS {b}s >");
    const auto writing_time = shards.now() - start;
    shards.run_for(2s);
    const auto move_start = shards.now();
    REQUIRE(shards.move(0, 1) == shards.ok);
    const auto gain = (shards.now() - move_start + writing_time) / 1ms;
    const auto expected = 10'000 - (shards.now() - start) / 1ms;
    for (const auto* const query : {"PTTL {b}k", "HPTTL {b}h FIELDS 1 f"}) {
      const auto remaining = last_integer(shards.call(1, query));
      CHECK(remaining >= expected - 2);
      CHECK(remaining <= expected + gain);
    }
    CHECK(shards.call(1, "XPENDING {b}s g IDLE 1900 - + 1").starts_with("*1"));
    CHECK(shards.call(1, "XPENDING {b}s g IDLE 2200 - + 1") == "*0\r\n");
    shards.run_for(start + 9'990ms - shards.now());
    CHECK(shards.call(1, "EXISTS {b}k\r\nHLEN {b}h") == ":1\r\n:2\r\n");
    shards.run_for(std::chrono::milliseconds(gain + 10));
    CHECK(shards.call(1, "EXISTS {b}k\r\nHLEN {b}h") == ":0\r\n:1\r\n");
  }
}

TEST_CASE_FIXTURE(shards_fixture, "shards: what changes, expires or is deleted during the copy arrives so") {
  fill();
  REQUIRE(call(source, "MSET {b}changed 1 {b}deleted 1 {b}expired 1 {b}renewed 1") == ok);
  call(source, "PEXPIRE {b}expired 200\r\nPEXPIRE {b}renewed 200");
  const auto mover = hold(move_stage::copying);
  CHECK(call(source, "INCR {b}changed\r\nDEL {b}deleted\r\nPERSIST {b}renewed\r\nINCR {b}added") ==
        ":2\r\n:1\r\n:1\r\n:1\r\n");
  run_for(300ms);
  proceed();
  REQUIRE(await_reply(mover) == ok);
  CHECK(call(target, "MGET {b}changed {b}deleted {b}expired {b}renewed {b}added") ==
        "*5\r\n$1\r\n2\r\n$-1\r\n$-1\r\n$1\r\n1\r\n$1\r\n1\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "shards: FLUSHALL during the copy empties the slot only at the source") {
  fill();
  const auto mover = hold(move_stage::copying);
  auto flushed = source;
  SUBCASE("at the source") {}
  SUBCASE("at the target") { flushed = target; }
  REQUIRE(call(flushed, "FLUSHALL") == ok);
  proceed();
  REQUIRE(await_reply(mover) == ok);
  CHECK(call(target, "DBSIZE") == (flushed == source ? ":0\r\n" : ":5\r\n"));
}

TEST_CASE_FIXTURE(shards_fixture,
                  "shards: a target that fills up during the copy leaves the slot at the source") {
  fill();
  REQUIRE(call(target, "CONFIG SET maxmemory 50000") == ok);
  const auto mover = hold(move_stage::copying);
  REQUIRE(call(target, "SETRANGE {a}large 60000 x") == ":60001\r\n");
  proceed();
  CHECK(is_error(await_reply(mover), "memory"));
  settle();
  CHECK(holder() == source);
  check_filled();
}

TEST_CASE_FIXTURE(shards_fixture, "shards: the target shows no staged key") {
  fill();
  REQUIRE(call(target, "CONFIG SET notify-keyspace-events KEAn") == ok);
  const auto listener = submit(follower(target), "PSUBSCRIBE *");
  await_reply(listener);
  const auto empty = keys_of(*this, target);
  const auto mover = hold(move_stage::complete);
  CHECK(keys_of(*this, target) == empty);
  CHECK(call(target, "GET {b}1") == moved_to(source));
  CHECK(call(source, "DBSIZE") == ":5\r\n");
  proceed();
  REQUIRE(await_reply(mover) == ok);
  CHECK(keys_of(*this, source) == empty);
  CHECK(call(target, "DBSIZE") == ":5\r\n");
  CHECK(read(listener) == "");
}

} // namespace troupe::test::shards_data_test
