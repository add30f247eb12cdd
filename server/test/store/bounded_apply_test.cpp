// Applying an entry takes bounded memory and work, and has the same effect on every node.

#include "server/sim/command_generator.hpp"
#include "server/store/commands.hpp"
#include "server/store/glob.hpp"
#include "server/store/operations.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::bounded_apply {

namespace {

using arguments = std::vector<std::string>;

/// Applies every operation as a log entry, including reads.
struct node {
  store::result apply(const cluster::operation& op) {
    return state.apply({++index, {1}, now}, 0, op, options);
  }
  /// Returns what a leader would log next.
  cluster::operation evaluate(const cluster::operation& op) {
    const auto speculation = state.make_savepoint();
    return store::needs_trial(op) ? state.evaluate({index + 1, {1}, now}, 0, op) : op;
  }

  store::keyspace state;
  log_index index{0};
  wall_time now{1'000};
  store::output_options options;
};

std::string repeat(std::string_view text, int times) {
  std::string result;
  for (int n = 0; n < times; ++n)
    result += text;
  return result;
}

std::string eval_command(const std::string& body) { return "EVAL \"" + body + "\" 0"; }

/// Three nodes with different reply limits and events. The client is connected to `origin`, and
/// `follower` discards its replies. Each key starts with one 2,000-byte element.
struct replicas {
  replicas() {
    origin.options.max_reply_bytes = 1'024;
    unlimited.options = {.wants_key_ready = true, .notifications = store::all_event_classes};
    follower.options.needs_reply = false;
    for (const auto* prefix :
         {"SET k ", "SADD s ", "RPUSH l ", "ZADD z 1 ", "HSET h f ", "XADD x 1 f ", "PFADD p "})
      run(prefix + repeat("v", 2'000));
    run("XGROUP CREATE x g 0");
  }
  /// Returns the origin's reply, and checks that the nodes agree.
  std::string apply(const cluster::operation& request) {
    const auto op = follower.evaluate(request);
    const auto reply = origin.apply(op).reply;
    unlimited.apply(op);
    CHECK(follower.apply(op).reply.empty());
    CHECK(checksum(origin.state) == checksum(unlimited.state));
    CHECK(checksum(origin.state) == checksum(follower.state));
    CHECK(reply.capacity() < 8'192);
    return format_reply(reply);
  }
  std::string run(const std::string& line) { return apply(cluster::run_command{to_command(line)}); }

  node origin, unlimited, follower;
};

void check_rejected(const std::string& limit, const std::vector<std::string>& lines,
                    std::uint64_t value = 1'024) {
  for (const auto& line : lines) {
    CAPTURE(line);
    replicas nodes;
    nodes.apply(set_limit(limit, value));
    const auto before = nodes.origin.state.state().databases[0].used_bytes();
    CHECK(nodes.run(line).starts_with("ERR request exceeds " + limit));
    CHECK(nodes.origin.state.state().databases[0].used_bytes() == before);
  }
}

void restore(keyspace_fixture& target, keyspace_fixture& source) {
  const auto reader = target.state.make_snapshot_reader();
  REQUIRE(!reader->read(source.snapshot(), true));
  target.state.load_snapshot(*reader);
  target.now = source.now;
}

constexpr auto overflow = "ERR reply exceeds max-reply-size (1024 bytes); the command was executed";

} // namespace

TEST_SUITE_BEGIN("bounded apply");

TEST_CASE("random writes depend neither on events nor on skipped reads") {
  replicas nodes;
  nodes.run("SADD many a b c d e f g h i j k l m n o p");
  nodes.apply(multi({"PUBLISH ch hi", eval_command("redis.call('set','a',math.random(1e9))"),
                     "SRANDMEMBER s -9", "RANDOMKEY", "EVAL_RO return 0", "SPOP many 5",
                     eval_command("redis.call('set','b',math.random(1e9))")}));
  CHECK(nodes.run("GET a") != nodes.run("GET b"));
}

TEST_CASE("an oversized reply fails only its own command, which takes full effect") {
  for (const auto& line :
       arguments{"SRANDMEMBER s -100", "HRANDFIELD h -100 WITHVALUES", "ZRANDMEMBER z -1000000000000",
                 "MGET k k", "HMGET h f f", "XREAD STREAMS x x 0 0", "SORT l ALPHA GET # GET #", "SPOP s 9",
                 "LPOP l 9", "ZPOPMIN z", "GETDEL k", "SET k w GET", "XREADGROUP GROUP g c STREAMS x >",
                 "XCLAIM x g c 0 1 1 FORCE", eval_command("return {redis.call('getdel','k')}")}) {
    CAPTURE(line);
    CHECK(replicas().apply(multi({"INCR n", line, "INCR n"})) == fmt::format("[1 {} 2]", overflow));
  }
}

TEST_CASE("the commands of a transaction share the limits") {
  replicas nodes;
  CHECK(nodes.apply(multi({"GETRANGE k 1 600", "GETRANGE k 1 600", "STRLEN k"})) ==
        fmt::format("[\"{}\" {} 2000]", repeat("v", 600), overflow));
  nodes.apply(set_limit("max-request-memory", 3000));
  nodes.apply(multi({"COPY k a", "COPY k b", "INCR n", "SET c 1"}));
  CHECK(nodes.run("EXISTS a c") == "2");
  CHECK(nodes.run("MGET b n") == "[nil \"1\"]");
}

TEST_CASE("commands that amplify memory are rejected without effect") {
  check_rejected("max-request-memory",
                 {"SETRANGE d 2000 x", "SETBIT d 16000 1", "BITFIELD d SET u8 16000 1", "BITOP NOT d k",
                  "COPY s d", "LCS k k", "SORT l ALPHA STORE d", "SUNIONSTORE d s", "SINTER s", "SDIFF s",
                  "ZUNION 1 z", "ZINTERSTORE d 1 z", "ZDIFF 1 z", "ZRANGESTORE d z 0 -1",
                  "INCRBYFLOAT d 1e4000", "HINCRBYFLOAT d f 1e4000",
                  "XREADGROUP GROUP g " + repeat("c", 600) + " STREAMS x >",
                  eval_command("redis.call('del','s') redis.pcall('copy','k','d')")});
}

TEST_CASE("commands that amplify work are rejected without effect") {
  check_rejected("max-request-steps",
                 {"SUNIONSTORE d" + repeat(" s", 9), "SINTERCARD 9" + repeat(" s", 9),
                  "SDIFF s" + repeat(" d", 9), "ZUNIONSTORE d 9" + repeat(" z", 9),
                  "ZINTERCARD 9" + repeat(" z", 9), "BITOP OR d" + repeat(" k", 9), "PFCOUNT p p",
                  "PFMERGE d p p", "LCS k k LEN", "SORT l ALPHA" + repeat(" GET *", 9),
                  "XREADGROUP GROUP g c STREAMS x" + repeat(" x", 40) + " >" + repeat(" 0", 40),
                  eval_command("redis.call('del','l') redis.pcall('lcs','k','k','len')"),
                  eval_command("for i=1,9 do redis.call('rpoplpush','l','l') end")});
}

TEST_CASE("a script whose command or reply exceeds max-script-memory is rolled back") {
  check_rejected("max-script-memory",
                 {eval_command("redis.call('del','k') redis.pcall('srandmember','s',-1e9)"),
                  eval_command("local v=('v'):rep(3e4) redis.pcall('rpush','l',v,v,v,v,v)")},
                 100'000);
}

TEST_CASE("FUNCTION LOAD rejects descriptions that exceed the script memory limit") {
  CHECK(keyspace_fixture()
            .execute({"FUNCTION", "LOAD",
                      "#!lua name=a\nlocal s='x' for i=1,20 do s=s..s end for i=1,200 do "
                      "redis.register_function{function_name='f'..i, callback=type, description=s} end"})
            .starts_with("-ERR"));
}

TEST_CASE("nodes agree on random transactions under tight limits") {
  replicas nodes;
  nodes.origin.options.max_reply_bytes = 0;
  nodes.apply(set_limit("max-request-steps", 1024));
  nodes.apply(set_limit("max-request-memory", 1024));
  auto commands = store::all_commands();
  std::erase_if(commands, [](auto* info) { return info->name.starts_with("FLUSH"); });
  testkit::command_generator generator(1);
  for (int round = 0; round < 300; ++round) {
    auto transaction = multi({});
    for (int n = 0; n < 30; ++n)
      transaction.commands.push_back({0, to_command(generator.generate(*generator.rng().pick(commands)))});
    CAPTURE(round);
    nodes.apply(transaction);
  }
}

TEST_CASE("limits survive a snapshot, and ignore expired keys that only some nodes hold") {
  keyspace_fixture original, restored;
  for (int n = 0; n < 4'500; ++n) // more than one entry reclaims
    original.run(fmt::format("SET {} v PX 1", n));
  original.run("SET k " + repeat("v", 2'000) + " PX 2");
  CHECK(original.run(cluster::change_settings{{{"maxmemory", "1"}, {"max-request-memory", "0"}}}) ==
        "ERR invalid value for the setting 'max-request-memory'");
  CHECK(original.run(set_limit("max-request-memory", 1'024)) == "OK");
  CHECK(original.run(cluster::get_settings{}) == R"({"max-request-memory" "1024"})");
  original.check_transcript("wait 2");
  restore(restored, original);
  for (auto* replica : {&original, &restored})
    CHECK(replica->run("SETRANGE k 1999 v").starts_with("ERR request exceeds"));
}

TEST_CASE("a snapshot holds limits together with WATCH versions") {
  keyspace_fixture original, restored;
  const cluster::operation writes[] = {set_limit("max-request-memory", 1'024),
                                       cluster::watch_keys{{"absent"}, true},
                                       cluster::run_command{{"SWAPDB", "0", "1"}}};
  for (const auto& write : writes) {
    original.submit(write);
    restore(restored, original);
    CHECK(checksum(restored.state) == checksum(original.state));
  }
}

TEST_CASE("LTRIM does not copy a large element") {
  replicas nodes;
  const auto address = [&]() -> const void* {
    return nodes.origin.state.state().databases[0].find("l")->value.as<store::list>()->at(0).data();
  };
  nodes.run("RPUSH l" + repeat(" v", 70));
  const auto* const before = address();
  nodes.run("LTRIM l 0 0");
  CHECK(address() == before);
  CHECK(nodes.run("LLEN l") == "1");
}

TEST_CASE("extending a large string by one byte does not double its allocation") {
  for (const auto* const line :
       {"APPEND s x", "SETRANGE s 2000000 x", "SETBIT s 16000000 1", "BITFIELD s SET u8 16000000 1"}) {
    keyspace_fixture fixture;
    fixture.run("SETRANGE s 1999999 x");
    fixture.run(line);
    const auto& value = *fixture.state.state().databases[0].find("s")->value.as<store::byte_string>();
    CHECK(value.size() == 2'000'001);
    CHECK(value.capacity() < 2'500'000);
  }
}

TEST_CASE("glob ranges compare unsigned bytes") {
  CHECK(store::glob_matcher().matches("[a-\xff]", "\x80").value());
  CHECK(store::glob_matcher().matches("[\xff-a]", "z").value());
  CHECK(!store::glob_matcher().matches("[a-\xff]", "A").value());
}

TEST_CASE("the most negative exponent is rejected") {
  keyspace_fixture fixture;
  CHECK(fixture.run("INCRBYFLOAT k 1e-2147483648") == "ERR value is not a valid float");
  CHECK(fixture.run("HINCRBYFLOAT h f 1e-2147483648") == "ERR value is not a valid float");
}

TEST_CASE("PFADD invalidates the cached cardinality of a dense HyperLogLog") {
  keyspace_fixture fixture;
  fixture.execute({"SET", "p", "HYLL" + std::string(12'300, '\0')});
  CHECK(fixture.run("PFADD p a") == "1");
  CHECK(fixture.run("GETBIT p 120") == "1");
}

TEST_CASE("overwriting an expired key that is not yet freed reports a new key") {
  node notifying;
  notifying.options.notifications = store::all_event_classes;
  notifying.apply(multi({"SET k a PX 1"}));
  notifying.now.ms += 2;
  const auto outcome = notifying.apply(multi({"SET k b", "SET k c"}));
  CHECK(std::ranges::count_if(outcome.events, [](const store::event& event) {
          return std::get<store::notification>(event).name == "new";
        }) == 1);
}

TEST_SUITE_END();

} // namespace troupe::test::bounded_apply
