// EVAL, SCRIPT and FUNCTION against the keyspace. See redis_scripts_test.cpp for the comparison with Redis.

#include "server/store/text/digest.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::scripting_test {

namespace {

std::string eval(keyspace_fixture& client, const std::string& script, std::vector<std::string> rest = {"0"}) {
  rest.insert(rest.begin(), {"EVAL", script});
  return test::format_reply(client.execute(rest));
}

std::string evalsha(keyspace_fixture& client, const std::string& script) {
  return test::format_reply(client.execute({"EVALSHA", store::sha1_hex(script), "0"}));
}

constexpr auto no_script = "NOSCRIPT No matching script. Please use EVAL.";

/// Exceeds the memory limit, which is quicker to reach than the timeout.
constexpr auto runaway_loop = " local s='x' while true do s=s..s end";
const std::string out_of_memory = store::limit_error({}, store::script_memory_limit);

} // namespace

TEST_SUITE_BEGIN("scripting");

TEST_CASE("library functions can be called, also after loading a snapshot") {
  const std::string code =
      "#!lua name=counters\n"
      "local function add(keys, args) return redis.call('INCRBY', keys[1], args[1]) end\n"
      "redis.register_function('add', add)\n"
      "redis.register_function{function_name='read', flags={'no-writes'},\n"
      "  callback=function(keys) return redis.call('GET', keys[1]) end}\n"
      "redis.register_function{function_name='illegal_write', flags={'no-writes'}, callback=add}";
  keyspace_fixture client;
  CHECK(test::format_reply(client.execute({"FUNCTION", "LOAD", code})) == "\"counters\"");
  CHECK(test::format_reply(client.execute({"FUNCTION", "LOAD", code})) ==
        "ERR Library 'counters' already exists");
  const auto reader = client.state.make_snapshot_reader();
  const auto snapshot = client.snapshot();
  REQUIRE(!reader->read(snapshot, true));
  keyspace_fixture other;
  other.state.load_snapshot(*reader);
  CHECK(other.snapshot() == snapshot);
  for (auto* const node : {&client, &other})
    node->check_transcript(R"(
      FCALL add 1 k 5 -> 5
      FCALL_RO read 1 k -> "5"
      FCALL_RO add 1 k 5 -> ERR Can not execute a script with write flag using *_ro command.
      FCALL none 0 -> ERR Function not found
      GET k -> "5"
      FCALL_RO READ 1 k -> "5"
    )");
  CHECK(client.run("FCALL illegal_write 1 k 5")
            .starts_with("ERR Write commands are not allowed from read-only scripts."));
  CHECK(checksum(client.state) == checksum(other.state));
  client.check_transcript(R"(
    FUNCTION DELETE counters -> OK
    FCALL add 1 k 5 -> ERR Function not found
  )");
}

TEST_CASE("FUNCTION LOAD rejects an invalid or runaway library without side effects") {
  keyspace_fixture client;
  const auto load = [&](const std::string& code) {
    return test::format_reply(client.execute({"FUNCTION", "LOAD", code}));
  };
  CHECK(load("return 1") == "ERR Missing library metadata");
  CHECK(load("#!lua name=a\nreturn 1") == "ERR No functions registered");
  CHECK(load(std::string("#!lua name=a\n") + runaway_loop) == out_of_memory);
  CHECK(load("#!lua name=a\nredis.call('SET', 'k', 'v')").starts_with("ERR Error registering functions"));
  client.check_transcript("FUNCTION LIST -> []\n DBSIZE -> 0");
}

TEST_CASE("a script reads and writes keys") {
  keyspace_fixture client;
  CHECK(eval(client,
             "local t = {} for i = 1, 7998 do t[i] = i end return redis.call('RPUSH', 'l', unpack(t))") ==
        "7998");
  CHECK(eval(client, "redis.call('SET',KEYS[1],ARGV[1]) return redis.call('GET',KEYS[1])", {"1", "k", "v"}) ==
        "\"v\"");
  CHECK(eval(client, "return {#KEYS,#ARGV,KEYS[2],ARGV[1]}", {"2", "a", "b", "c"}) == "[2 1 \"b\" \"c\"]");
  client.check_transcript(R"(
    GET k -> "v"
    EVAL "return 1" a -> ERR value is not an integer or out of range
    EVAL "return 1" -1 -> ERR Number of keys can't be negative
    EVAL "return 1" 2 a -> ERR Number of keys can't be greater than number of args
    EVAL "return 1" -> ERR wrong number of arguments for 'eval' command
  )");
}

TEST_CASE("a lock is released by its owner only") {
  const std::string release =
      "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
  keyspace_fixture client;
  client.check_transcript("SET lock mine NX PX 1000 -> OK");
  CHECK(eval(client, release, {"1", "lock", "other"}) == "0");
  CHECK(eval(client, release, {"1", "lock", "mine"}) == "1");
  client.check_transcript("EXISTS lock -> 0");
}

TEST_CASE("EVALSHA finds scripts cached by EVAL and SCRIPT LOAD") {
  keyspace_fixture client;
  CHECK(evalsha(client, "return 7") == no_script);
  CHECK(eval(client, "return 7") == "7");
  CHECK(evalsha(client, "return 7") == "7");
  client.check_transcript(R"(
    SCRIPT LOAD "return 8" -> "c2db959528781f82a78b455e9842f46a02a43b61"
    EVALSHA C2DB959528781F82A78B455E9842F46A02A43B61 0 -> 8
    SCRIPT EXISTS c2db959528781f82a78b455e9842f46a02a43b61 0000000000000000000000000000000000000000 -> [1 0]
    SCRIPT LOAD "return 1 +" -> ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'
    SCRIPT FLUSH SYNC -> OK
    EVALSHA c2db959528781f82a78b455e9842f46a02a43b61 0 -> NOSCRIPT No matching script. Please use EVAL.
    SCRIPT FLUSH LATER -> ERR SCRIPT FLUSH only support SYNC|ASYNC option
  )");
}

TEST_CASE("scripts cached by EVAL are evicted, but those from SCRIPT LOAD are not") {
  keyspace_fixture client;
  client.execute({"SCRIPT", "LOAD", "return 'loaded'"});
  CHECK(eval(client, "return 'old'") == "\"old\"");
  for (int n = 0; n < 499; ++n)
    eval(client, fmt::format("return {}", n));
  CHECK(evalsha(client, "return 'old'") == "\"old\"");
  eval(client, "return 'one more'");
  CHECK(evalsha(client, "return 'old'") == "\"old\"");
  CHECK(evalsha(client, "return 0") == no_script);
  CHECK(evalsha(client, "return 'loaded'") == "\"loaded\"");
}

TEST_CASE("a snapshot includes the script cache") {
  keyspace_fixture client;
  eval(client, "return 'first'");
  client.execute({"SCRIPT", "LOAD", "return 'loaded'"});
  eval(client, "return 'second'");
  const auto snapshot = client.snapshot();
  keyspace_fixture copy;
  const auto reader = copy.state.make_snapshot_reader();
  REQUIRE(!reader->read(snapshot, true));
  copy.state.load_snapshot(*reader);
  CHECK(copy.snapshot() == snapshot);
  CHECK(checksum(copy.state) == checksum(client.state));
  CHECK(copy.state.used_bytes() == client.state.used_bytes());
  CHECK(evalsha(copy, "return 'loaded'") == "\"loaded\"");
  for (int n = 0; n < 499; ++n) // the eviction order is restored too
    eval(copy, fmt::format("return {}", n));
  CHECK(evalsha(copy, "return 'first'") == no_script);
  CHECK(evalsha(copy, "return 'second'") == "\"second\"");
}

TEST_CASE("a script error does not roll back earlier writes") {
  keyspace_fixture client;
  CHECK(eval(client, "redis.call('SET','a',1) redis.call('INCR','a','b')")
            .starts_with("ERR Wrong number of args calling command from script script: "));
  CHECK(eval(client, "redis.call('SET','b',1) error('no')").starts_with("ERR user_script:1: no script: "));
  client.check_transcript(R"(
    GET a -> "1"
    GET b -> "1"
  )");
}

TEST_CASE("an aborted script is rolled back") {
  keyspace_fixture client;
  client.check_transcript(R"(
    SET s before PX 5000 -> OK
    RPUSH l 1 2 3 -> 3
    HSET h f v -> 1
    select 3
    SET s elsewhere -> OK
    select 0
  )");
  const auto state = [&] {
    return client.run("GET s") + client.run("PTTL s") + client.run("LRANGE l 0 -1") +
           client.run("HGETALL h") + client.run("KEYS *") + client.run("GET s", 3) +
           fmt::format(" {}", client.state.state().databases[0].used_bytes());
  };
  const auto before = state();
  for (const std::string writes :
       {"redis.call('SET','s','after')", "redis.call('APPEND','s','x')", "redis.call('PERSIST','s')",
        "redis.call('LPOP','l')", "redis.call('DEL','l','h')", "redis.call('FLUSHALL')",
        "redis.call('SWAPDB',0,3)", "redis.call('SELECT',3) redis.call('DEL','s')",
        "for i=1,1000 do redis.call('SET',i,i) end"}) {
    CAPTURE(writes);
    CHECK(eval(client, writes + runaway_loop) == out_of_memory);
    CHECK(state() == before);
  }
}

TEST_CASE("an aborted script does not roll back the rest of its transaction") {
  keyspace_fixture client;
  const auto script = std::string("redis.call('SET','a',2) redis.call('SET','b',2)") + runaway_loop;
  CHECK(client.run(test::multi({"SET a 1", "EVAL \"" + script + "\" 0", "INCR a"})) ==
        "[OK " + out_of_memory + " 2]");
  client.check_transcript("EXISTS b -> 0");
}

TEST_CASE("read-only scripts cannot write") {
  keyspace_fixture client;
  client.check_transcript("SET k v -> OK");
  const auto* const expected_error = "ERR Write commands are not allowed from read-only scripts.";
  CHECK(test::format_reply(client.execute({"EVAL_RO", "return redis.call('GET','k')", "0"})) == "\"v\"");
  CHECK(test::format_reply(client.execute({"EVAL_RO", "return redis.pcall('DEL','k')", "0"})) ==
        expected_error);
  CHECK(eval(client, "#!lua flags=no-writes\nreturn redis.pcall('DEL','k')") == expected_error);
  CHECK(test::format_reply(client.execute({"EVAL_RO", "#!lua\nreturn 1", "0"})) ==
        "ERR Can not execute a script with write flag using *_ro command.");
  client.check_transcript(R"(
    EXISTS k -> 1
    EVALSHA_RO 0000000000000000000000000000000000000000 0 -> NOSCRIPT No matching script. Please use EVAL.
  )");
}

TEST_CASE("TIME is the timestamp of the script's entry, and math.random differs between entries") {
  keyspace_fixture client;
  client.now = wall_time{1'700'000'000'123};
  CHECK(eval(client, "return redis.call('TIME')") == "[\"1700000000\" \"123000\"]");
  CHECK(eval(client, "return math.random(1e9)") != eval(client, "return math.random(1e9)"));
}

TEST_CASE("SELECT is local to a script, and connection commands are rejected") {
  keyspace_fixture client;
  CHECK(eval(client, "redis.call('SELECT',2) redis.call('SET','k',1) return redis.call('DBSIZE')") == "1");
  client.check_transcript(R"(
    DBSIZE -> 0
    select 2
    GET k -> "1"
  )");
  CHECK(test::format_reply(client.execute({"EVAL", "return redis.call('GET','k')", "0"}, 2)) == "\"1\"");
  CHECK(eval(client, "return redis.call('SELECT',16)").starts_with("ERR DB index is out of range"));
  for (const auto* const command : {"MULTI", "SUBSCRIBE','a", "EVAL','return 1','0", "AUTH','x"})
    CHECK(eval(client, fmt::format("return redis.pcall('{}')", command)) ==
          "ERR This Redis command is not allowed from script");
  CHECK(eval(client, "return redis.pcall('NOTHING')") == "ERR Unknown command called from script");
}

TEST_CASE("an expensive glob pattern is rejected") {
  keyspace_fixture client;
  const std::string name(20'000, 'a');
  const auto pattern = '*' + name.substr(10'000) + 'b';
  client.execute({"SADD", name, name});
  const std::string expected_error = "-ERR this pattern takes too long to match\r\n";
  CHECK(client.execute({"KEYS", pattern}) == expected_error);
  CHECK(client.execute({"KEYS", "*[^" + name + ']'}) == expected_error);
  CHECK(client.execute({"SCAN", "0", "MATCH", pattern}) == expected_error);
  CHECK(client.execute({"SSCAN", name, "0", "MATCH", pattern}) == expected_error);
  CHECK(client.execute({"KEYS", name + '*'}).starts_with("*1\r\n"));
}

} // namespace troupe::test::scripting_test
