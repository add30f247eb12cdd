// The leader tries expensive writes, and what it logs has the same effect on every node.

#include "protocol/raft/entry.hpp"
#include "server/sim/command_generator.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/operations.hpp"
#include "server/store/replicated_store.hpp"
#include "server/store/text/glob.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::trials {

namespace {

using arguments = std::vector<std::string>;

/// Applies every operation as a log entry.
struct node {
  node() { state.set_gauges({store::counted_heap::bytes}); }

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

/// Three nodes with different events. The client is connected to `origin`, and
/// `follower` discards its replies. Each key starts with one 2,000-byte element.
struct replicas {
  replicas() {
    unlimited.options = {.wants_key_ready = true, .notifications = store::all_event_classes};
    follower.options.needs_reply = false;
    for (const auto* prefix :
         {"SET k ", "SADD s ", "RPUSH l ", "ZADD z 1 ", "HSET h f ", "XADD x 1 f ", "PFADD p "})
      run(prefix + repeat("v", 2'000));
    run("XGROUP CREATE x g 0");
  }
  /// Returns the origin's reply, and checks that the nodes agree.
  std::string apply(const cluster::operation& request) {
    if (store::is_read_only(request))
      return format_reply(origin.state.read(0, request, origin.now, {}).reply);
    const auto op = follower.evaluate(request);
    const auto reply = origin.apply(op).reply;
    unlimited.apply(op);
    CHECK(follower.apply(op).reply.empty());
    CHECK(checksum(origin.state) == checksum(unlimited.state));
    CHECK(checksum(origin.state) == checksum(follower.state));
    return format_reply(reply);
  }
  std::string run(const std::string& line) { return apply(cluster::run_command{to_command(line)}); }

  node origin, unlimited, follower;
};

void check_rejected(const std::string& limit, const std::vector<std::string>& lines,
                    std::uint64_t value = 1'024, const std::vector<std::string>& setup = {}) {
  for (const auto& line : lines) {
    CAPTURE(line);
    replicas nodes;
    for (const auto& setup_line : setup)
      nodes.run(setup_line);
    nodes.apply(set_limit(limit, value));
    const auto before = checksum(nodes.origin.state);
    CHECK(nodes.run(line).starts_with("ERR request exceeds " + limit));
    CHECK(checksum(nodes.origin.state) == before);
  }
}

void restore(keyspace_fixture& target, keyspace_fixture& source) {
  const auto reader = target.state.make_snapshot_reader();
  REQUIRE(!reader->read(source.snapshot(), true));
  target.state.load_snapshot(*reader);
  target.now = source.now;
}

bool is_tried(const cluster::operation& op) { return store::needs_trial(op); }
bool is_tried(const char* line) { return is_tried(cluster::run_command{to_command(line)}); }

} // namespace

TEST_SUITE_BEGIN("trials");

TEST_CASE("random writes depend neither on events nor on skipped reads") {
  replicas nodes;
  nodes.run("SADD many a b c d e f g h i j k l m n o p");
  nodes.apply(multi({"PUBLISH ch hi", eval_command("redis.call('set','a',math.random(1e9))"),
                     "SRANDMEMBER s -9", "RANDOMKEY", "EVAL_RO return 0", "SPOP many 5",
                     eval_command("redis.call('set','b',math.random(1e9))")}));
  CHECK(nodes.run("GET a") != nodes.run("GET b"));
}

TEST_CASE("a write is cheap only if its arguments bound its cost") {
  for (const auto* const line :
       {"SET k v NX PX 30000", "INCR k", "HSET h f v", "LPUSH l v", "BLMOVE a b LEFT RIGHT 0", "LPOP l 8",
        "DEL a b", "FLUSHALL", "XADD x MAXLEN ~ 9 * f v",
        "XREADGROUP GROUP g c COUNT 100 BLOCK 0 STREAMS x >", "XACK x g 1", "SETBIT k 7 1", "LTRIM l 0 99",
        "LTRIM l -100000 -1", "NOSUCHCOMMAND"})
    CHECK_MESSAGE(!is_tried(line), line);
  for (const auto* const line :
       {"LPOP l 9", "LMPOP 1 l LEFT COUNT 9", "LREM l 0 v", "LTRIM l 0 999999",
        "LTRIM l -9223372036854775808 0", "ZREMRANGEBYSCORE z 0 1", "COPY a b", "SUNIONSTORE a b",
        "SETBIT k 9999999 1", "SETRANGE k 9999999 v", "XREADGROUP GROUP g c STREAMS x >",
        "XREADGROUP GROUP g c COUNT 1 COUNT 0 STREAMS x >", "XREADGROUP GROUP g c COUNT 1 STREAMS x 0"})
    CHECK_MESSAGE(is_tried(line), line);
  CHECK(!is_tried(multi({"INCR n", "EXPIRE n 9", "GET k", "LPUSH l v", "SADD s v"})));
  CHECK(!is_tried(multi({"LRANGE l 0 -1", "KEYS *"})));
  CHECK(is_tried(multi({"LRANGE l 0 -1", "DEL l"})));
  CHECK(is_tried(multi({"GETEX k", "GETEX k", "GETEX k"})));
  CHECK(is_tried(multi(arguments(store::max_cheap_commands + 1, "INCR n"))));
}

TEST_CASE("the error for a limit says what to do instead") {
  CHECK(store::limit_error({}, store::reply_limit).find("Read the data in parts") != std::string::npos);
  for (const auto& limit : {store::time_limit, store::script_time_limit, store::memory_limit})
    CHECK(store::limit_error({}, limit).find("Split the work") != std::string::npos);
}

TEST_CASE("a write whose reply would be too large has no effect") {
  check_rejected("max-reply-size", {"GETDEL k", "SET k w GET", "SPOP s 9", "LPOP l 9", "ZPOPMIN z 9",
                                    "XREADGROUP GROUP g c NOACK STREAMS x >", "XCLAIM x g c 0 1 1 FORCE",
                                    eval_command("return {redis.call('getdel','k')}")});
  replicas nodes;
  nodes.apply(set_limit("max-reply-size", 1'024));
  CHECK(nodes.apply(multi({"LRANGE l 0 -1", "DEL l"})).starts_with("ERR request exceeds max-reply-size"));
  CHECK(nodes.apply(multi({"GET k", "DEL k l"})).starts_with("ERR request exceeds max-reply-size"));
  CHECK(nodes.apply(multi({"RENAME k m", "GETDEL m"})).starts_with("[OK ERR request exceeds max-reply-size"));
  CHECK(nodes.run("EXISTS l m") == "2");
}

TEST_CASE("a cheap write between two trials is metered too, and ends their batch instead of failing") {
  store::replicated_store leader({replica_id{0}});
  leader.set_gauges({store::counted_heap::bytes});
  const auto request = [](cluster::operation op) { return cluster::encode_payload({{}, 0, std::move(op)}); };
  log_index index{0};
  arguments lines;
  const auto apply = [&](cluster::operation op) {
    const raft::entry logged{{1}, ++index, request(std::move(op)), {}};
    leader.apply(logged, cluster::decode_writes(logged).data(), {});
  };
  for (int n = 0; n < 60; ++n) {
    apply(cluster::run_command{to_command(fmt::format("SETRANGE a{} 99999 x", n))});
    lines.insert(lines.end(), {fmt::format("RENAME a{0} b{0}", n), fmt::format("APPEND b{} x", n)});
  }
  apply(set_limit("max-request-memory", 300'000));
  const auto write = request(multi(lines));
  store::replicated_store::speculation batch(leader);
  store::counted_heap::take_peak();
  const auto before = store::counted_heap::bytes();
  const bool is_unchanged = batch.execute({++index, {1}, {}}, write) == write;
  CHECK(is_unchanged);
  CHECK(store::counted_heap::take_peak() - before < 500'000);
  CHECK(batch.heap_growth() > 1 << 30);
}

TEST_CASE("a cheap write delivers the element that it removes, whatever its size") {
  for (const auto* const line :
       {"LPOP l", "SPOP s", "ZPOPMIN z", "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS x >"}) {
    replicas nodes;
    nodes.apply(set_limit("max-reply-size", 1'024));
    CHECK_MESSAGE(nodes.run(line).find(repeat("v", 2'000)) != std::string::npos, line);
  }
}

TEST_CASE("the reads of a transaction without writes share the reply limit, and fail one by one") {
  replicas nodes;
  nodes.apply(set_limit("max-reply-size", 1'024));
  CHECK(nodes.apply(multi({"GETRANGE k 1 600", "GETRANGE k 1 600", "STRLEN k"})) ==
        fmt::format("[\"{}\" ERR reply exceeds max-reply-size (1024 bytes). Read the data in parts, or "
                    "pipeline without MULTI. 2000]",
                    repeat("v", 600)));
}

TEST_CASE("XREADGROUP with COUNT stops at a megabyte, and leaves the rest unread") {
  keyspace_fixture node;
  for (int n = 1; n <= 5; ++n)
    node.execute({"XADD", "x", std::to_string(n), "f", std::string(400'000, 'v')});
  node.run("XGROUP CREATE x g 0");
  for (const auto* const pending : {"[3 ", "[5 "}) {
    node.run("XREADGROUP GROUP g c COUNT 100 STREAMS x >");
    CHECK(node.run("XPENDING x g").starts_with(pending));
  }
}

TEST_CASE("commands that amplify memory are rejected without effect") {
  check_rejected(
      "max-request-memory",
      {"SETRANGE d 20000 x", "SETBIT d 160000 1", "BITFIELD d SET u8 160000 1", "BITOP NOT d k", "COPY s d",
       "LCS k k", "SORT l ALPHA STORE d", "SUNIONSTORE d s", "SINTER s s", "ZUNION 1 z", "ZINTERSTORE d 1 z",
       "ZRANGESTORE d z 0 -1", "XREADGROUP GROUP g c STREAMS x >",
       eval_command("redis.call('del','s') redis.pcall('copy','k','d') redis.pcall('setrange','e',20000,1)")},
      1'024, {"SADD s " + repeat("w", 2'000)});
}

TEST_CASE("the undo log counts, although the data does not grow") {
  replicas nodes;
  arguments increments;
  for (int key = 0; key < 50; ++key) {
    std::string line = fmt::format("HSET h{} n 0", key);
    for (int field = 0; field < 100; ++field)
      line += fmt::format(" {} {}", field, repeat("v", 60));
    nodes.run(line);
    increments.push_back(fmt::format("RENAME h{0} g{0}", key)); // so that the undo log keeps the whole hash
    increments.insert(increments.end(), 6, fmt::format("HINCRBY g{} n 1", key));
  }
  nodes.apply(set_limit("max-request-memory", 200'000));
  CHECK(nodes.apply(multi(increments)).starts_with("ERR request exceeds max-request-memory"));
  CHECK(nodes.run("HGET h0 n") == "\"0\"");
}

TEST_CASE("patching a string does not copy its key for each patch") {
  replicas nodes;
  const auto key = repeat("k", 50'000);
  nodes.run("SET " + key + ' ' + repeat("v", 300));
  nodes.apply(set_limit("max-request-memory", 4 << 20));
  CHECK(nodes.apply(multi({"BITFIELD " + key + repeat(" SET u8 0 1", 2'000)})).starts_with("[[118 1 1"));
}

TEST_CASE("a long string may use the room below maxmemory") {
  for (const std::string line :
       {"SETBIT b 8000000 1", "SETRANGE b 1000000 x", "BITFIELD b SET u8 8000000 1", "BITOP OR b a missing",
        "BITOP AND b missing a", "BITOP XOR b a a", "BITOP NOT b a", "COPY a b",
        "EVAL \"return redis.call('copy','a','b')\" 0"}) {
    INFO(line);
    keyspace_fixture node;
    node.run(set_limit("max-request-memory", 100'000));
    node.run(set_limit("maxmemory", 2'000'000));
    REQUIRE(node.run("SETBIT a 8000000 1") == "0");
    CHECK(node.run(line).starts_with("ERR request exceeds max-request-memory"));
    node.run(set_limit("maxmemory", 0));
    CHECK(node.run(line).starts_with("ERR request exceeds max-request-memory"));
    node.run(set_limit("maxmemory", 3'000'000));
    node.run(line);
    CHECK(node.run("STRLEN b") == "1000001");
  }
}

TEST_CASE("the strings of a request share the room below maxmemory, and other values get none of it") {
  keyspace_fixture node;
  node.run("SETBIT long 8000000 1");
  node.run("SETRANGE short 9999 x");
  node.run("RPUSH list " + repeat("v", 200'000));
  node.run(set_limit("max-request-memory", 100'000));
  node.run(set_limit("maxmemory", 3'000'000));
  arguments short_copies;
  for (int key = 0; key < 20; ++key)
    short_copies.push_back(key % 2 == 0 ? fmt::format("COPY short {}", key)
                                        : fmt::format("BITOP NOT {} short", key));
  for (const auto& lines :
       {arguments{"COPY long a", "BITOP NOT b long"}, arguments{"COPY list a"}, short_copies})
    CHECK(node.run(multi(lines)).starts_with("ERR request exceeds max-request-memory"));
}

TEST_CASE("COPY needs no room to replace a string of the same length") {
  keyspace_fixture node;
  node.run("SETBIT a 8000000 1");
  node.run("SETBIT b 8000000 0");
  node.run(set_limit("max-request-memory", 100'000));
  CHECK(node.run("COPY a b REPLACE") == "1");
}

TEST_CASE("a Bloom filter of 2^30 bits needs no higher limit if maxmemory has room") {
  keyspace_fixture node;
  node.run(set_limit("maxmemory", 1 << 30));
  CHECK(node.run("SETBIT b 1073741900 1") == "0");
  CHECK(node.run("GETBIT b 1073741900") == "1");
}

TEST_CASE("commands that amplify work are rejected without effect") {
  std::string members;
  for (int n = 0; n < 200; ++n)
    members += fmt::format(" m{}", n);
  const auto sets = repeat(" s", 100);
  check_rejected(
      "max-request-time-ms",
      {"SUNIONSTORE d" + sets, "SINTERCARD 100" + sets, "ZUNIONSTORE d 100" + sets, "ZINTERCARD 100" + sets,
       "SORT s ALPHA" + repeat(" GET *", 100),
       eval_command("redis.call('del','l') for i=1,100 do redis.pcall('sunionstore','d','s') end")},
      1, {"SADD s" + members});
}

TEST_CASE("sorting the reply of ZDIFF counts towards the time limit") {
  std::string add = "SADD s";
  for (int n = 0; n < 9'000; ++n) // collecting them takes just under a millisecond of `poll_time`
    add += fmt::format(" m{}", n);
  check_rejected("max-request-time-ms", {"ZDIFF 1 s"}, 1, {add});
}

TEST_CASE("the plain commands beside a script are metered, and are no stall of the interpreter") {
  struct lua_tracking_host final : store::step_counting_host {
    void set_in_lua(bool is_active) override { is_in_lua = is_active; }
    bool is_in_lua = false;
  };
  static lua_tracking_host host;
  static int readings_in_lua = 0;
  keyspace_fixture node;
  node.state.set_script_host(host);
  node.state.set_gauges({.clock = [] {
    static std::chrono::nanoseconds time{0};
    readings_in_lua += host.is_in_lua;
    return time += std::chrono::milliseconds(10);
  }});
  arguments lines(1'000, "INCRBYFLOAT k 1e40");
  lines.front() = "EVAL return 0";
  CHECK(node.run(multi(lines)).starts_with("ERR request exceeds max-request-time-ms"));
  CHECK(node.run("EXISTS k") == "0");
  CHECK(readings_in_lua == 0);
}

TEST_CASE("the limits that are not set follow the memory of the smallest node") {
  keyspace_fixture node, restored;
  const auto& limits = node.state.state().limits;
  node.run(set_limit("max-reply-size", 5'000));
  node.run(set_limit("node-memory", 600'000'000));
  CHECK(limits.maxmemory == 200'000'000);
  CHECK(limits.memory_bytes == 75'000'000);
  CHECK(limits.reply_bytes == 5'000);
  restore(restored, node);
  CHECK(restored.state.state().limits == limits);
  node.run(set_limit("node-memory", 1));
  CHECK(limits.maxmemory == 8 << 20);
  node.run(set_limit("maxmemory", 0));
  node.run(set_limit("node-memory", 900'000'000));
  CHECK(limits.maxmemory == 0);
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
  nodes.apply(set_limit("max-reply-size", 4'096));
  nodes.apply(set_limit("max-request-memory", 32'768));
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
  original.run("SET k " + repeat("v", 20'000) + " PX 2");
  CHECK(original.run(
            cluster::by_node(cluster::change_settings{{{"maxmemory", "1"}, {"max-request-memory", "0"}}})) ==
        "ERR invalid value for the setting 'max-request-memory'");
  CHECK(original.run(set_limit("max-request-memory", 1'024)) == "OK");
  CHECK(original.run(cluster::by_node(cluster::get_settings{})) == R"({"max-request-memory" "1024"})");
  original.check_transcript("wait 2");
  restore(restored, original);
  for (auto* replica : {&original, &restored})
    CHECK(replica->run("SETRANGE k 19999 v").starts_with("ERR request exceeds"));
}

TEST_CASE("a snapshot holds limits together with WATCH versions") {
  keyspace_fixture original, restored;
  const cluster::operation writes[] = {set_limit("max-request-memory", 1'024),
                                       cluster::by_node(cluster::watch_keys{{"absent"}, true}),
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

TEST_CASE("extending a large string by one byte reallocates at most a page") {
  for (const auto* const line :
       {"APPEND s x", "SETRANGE s 2097152 x", "SETBIT s 16777216 1", "BITFIELD s SET u8 16777216 1"}) {
    keyspace_fixture fixture;
    fixture.run("SETRANGE s 2097151 x"); // fills its size class
    store::counted_heap::take_peak();
    const auto before = store::counted_heap::bytes();
    fixture.run(line);
    CHECK(store::counted_heap::take_peak() - before < 20'000);
    CHECK(fixture.run("STRLEN s") == "2097153");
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

} // namespace troupe::test::trials
