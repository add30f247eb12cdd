// The loader accepts whatever commands can build. server/docs/internals/formats.md lists the limits.

#include "server/cluster/shards/shard_validation.hpp"
#include "server/sim/command_generator.hpp"
#include "server/store/acl/rules.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/rdb/input.hpp"
#include "server/store/rdb/payload.hpp"
#include "server/store/slots/chunk_format.hpp"
#include "server/test/store/slots_fixture.hpp"

namespace troupe::test::format_limits {

namespace {

using mode = store::snapshot_loader::mode;
using words = std::vector<std::string>;

constexpr std::size_t longest_string = (512 << 20) + 8;

/// The loader's error, which must also be the verifier's. Empty if there is none.
std::string verdict(const std::string& snapshot, std::size_t chunk_bytes = 1'000) {
  store::snapshot_loader loader(mode::load), verifier(mode::verify);
  auto error = read_in_chunks(loader, snapshot, chunk_bytes).value_or("");
  REQUIRE(read_in_chunks(verifier, snapshot, chunk_bytes).value_or("") == error);
  return error;
}

std::string verdict_on_records(const std::string& records) {
  return verdict("keyspace 2\n" + snapshot_items(0, UINT64_MAX) + records + snapshot_items("end"));
}

void require_loadable(keyspace_fixture& node) {
  const auto snapshot = node.snapshot();
  REQUIRE(store::snapshot_loader(mode::verify).read(snapshot, true).value_or("") == "");
  store::snapshot_loader loader;
  REQUIRE(read_in_chunks(loader, snapshot, 4'000).value_or("") == "");
  store::keyspace restarted;
  restarted.load_snapshot(loader);
  REQUIRE((serialize(restarted) == snapshot));
}

void require_restorable(keyspace_fixture& node) {
  keyspace_fixture target;
  for (const auto& entry : node.state.state().databases[0].items()) {
    const std::string key(entry.value.key());
    const auto reply = node.execute({"DUMP", key});
    std::string_view rest = reply;
    if (const auto payload = store::next_token(rest).value(); !payload.is_null())
      REQUIRE(target.execute({"RESTORE", key, "0", std::string(payload.text)}) == "+OK\r\n");
  }
}

words through_lua(words args) {
  args.insert(args.begin(), {"EVAL", "return redis.call(unpack(ARGV))", "0"});
  return args;
}

/// Replaces many of the generator's arguments with the ends of their ranges.
std::optional<std::string> extreme_argument(const store::command_info& info, std::string_view name,
                                            random_source& rng) {
  static const auto numbers =
      split_args("0 1 -1 9223372036854775807 9223372036854775806 -9223372036854775808 "
                 "9223372036854775 4611686018427387904 281474976710656");
  static const auto scores = split_args("inf -inf nan -0 0 5e-324 -5e-324 1.7976931348623157e308");
  static const auto ids = split_args("0-1 1-18446744073709551615 18446744073709551615-18446744073709551615");
  static const words texts{"",   std::string(1, '\0'),  std::string(64, '\xFF'), std::string(65, 'x'),
                           "-0", "-9223372036854775808"};
  static const auto rules =
      split_args("on nopass reset ~ & %R~* %W~* %W~a) ( ) () (~a)) (+@all -@all +@read -@bloom "
                 "+select|a) -select +config|get|x +|x allchannels clearselectors");
  const auto has = [name](auto... parts) { return ((name.find(parts) != name.npos) || ...); };
  if (name == "rule")
    return rng.pick(rules);
  if (rng.below(2) == 0 || has("key", "num"))
    return std::nullopt;
  if (has("score", "weight") || (name == "increment" && info.name == "ZINCRBY"))
    return rng.pick(scores);
  if (has("seconds", "ttl", "time", "entries", "increment", "ms") ||
      (name == "count" && info.group == "stream"))
    return rng.pick(numbers);
  if (name.ends_with("id") && rng.below(4) == 0)
    return rng.pick(ids);
  if (has("value", "element", "member", "field", "consumer", "username"))
    return rng.pick(texts);
  return std::nullopt;
}

/// A small collection, with the most members that it has as a listpack.
struct packed_shape {
  const char* type;
  const char* encoding;
  std::size_t max_members;
  const char* command; ///< adds the member {}

  std::string member(std::size_t n, std::size_t bytes = 8) const {
    return std::string_view(encoding) == "intset" ? std::to_string(n) : fmt::format("{:0{}}", n, bytes);
  }
  std::string record(const words& members) const {
    auto bytes = snapshot_items(type, 0, 1, 0, "k", encoding, members.size());
    for (const std::string_view name = type; const auto& text : members)
      bytes += name == "hash"   ? snapshot_items(text, "v")
               : name == "zset" ? snapshot_items(0, text)
                                : snapshot_items(text);
    return bytes;
  }
};

constexpr packed_shape packed_shapes[] = {{"hash", "listpack", 512, "HSET k {} v"},
                                          {"set", "listpack", 128, "SADD k {}"},
                                          {"set", "intset", 512, "SADD k {}"},
                                          {"zset", "listpack", 128, "ZADD k 0 {}"}};

/// The error with which the target of a slot move rejects a chunk. The empty key is in the moving slot.
std::string staging_error(const std::string& first_piece) {
  store::keyspace_data state;
  try {
    store::stage_chunk(state, {.source = "", .id = {}}, snapshot_items(0, first_piece));
    return "";
  } catch (const store::command_error& error) {
    return error.message;
  }
}

} // namespace

TEST_CASE("format limits: the loader and RESTORE accept what random commands with extreme arguments build") {
  auto writes = store::all_commands();
  std::erase_if(writes, [](const auto* info) {
    return !store::changes_state(*info) || info->name.starts_with("FLUSH");
  });
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    testkit::command_generator generator(seed, extreme_argument);
    auto& rng = generator.rng();
    keyspace_fixture node;
    node.state.set_unix_offset(std::chrono::years(100'000) * (static_cast<int>(seed % 3) - 1));
    REQUIRE(node.run(cluster::by_node(cluster::change_settings{{{"redeliver-pops", "*"}}})) == "OK");
    for (int round = 0; round < 100; ++round) {
      const auto group = rng.pick(writes)->group; // so that commands build on each other
      auto related = writes;
      std::erase_if(related, [&](const auto* info) { return info->group != group; });
      for (int n = 0; n < 10; ++n) {
        const auto args = generator.generate(*rng.pick(related));
        node.execute(rng.below(8) == 0 ? through_lua(args) : args);
      }
      ++node.now.ms;
      require_loadable(node);
      if (round % 10 == 9)
        require_restorable(node);
    }
  }
}

TEST_CASE("format limits: the longest string that commands can build passes the verifier") {
  keyspace_fixture node;
  node.submit(set_limit("max-request-memory", 4ULL << 30U));
  node.submit(set_limit("max-request-time-ms", 3'600'000));
  REQUIRE(node.run("BITFIELD k SET i64 4294967295 -1") == "[0]");
  for (const auto* const line :
       {"SETBIT k 4294967295 1", "SETRANGE k 536870911 x", "BITFIELD k INCRBY i64 4294967295 1"})
    CHECK_FALSE(node.execute(through_lua(split_args(line))).starts_with('-'));
  for (const auto* const line : {"SETBIT k 4294967296 1", "SETRANGE k 536870912 x", "APPEND k x",
                                 "BITFIELD k SET u1 4294967296 1", "BITFIELD k SET i64 #67108864 1"}) {
    CHECK(node.run(line).starts_with("ERR"));
    CHECK(node.execute(through_lua(split_args(line))).starts_with("-ERR"));
  }
  REQUIRE(node.run("STRLEN k") == std::to_string(longest_string));
  store::snapshot_loader verifier(mode::verify);
  const auto writer = node.state.take_snapshot();
  std::string chunk;
  for (bool is_last = false; !is_last; chunk.clear()) {
    is_last = writer->write_chunk(chunk, 1 << 20);
    REQUIRE(verifier.read(chunk, is_last).value_or("") == "");
  }
}

TEST_CASE("format limits: snapshots, slot moves and RDB files take the longest string, and no longer one") {
  const auto in_snapshot = [](std::size_t bytes) {
    return verdict_on_records(snapshot_items("string", 0, 1, 0, "k", bytes));
  };
  CHECK(in_snapshot(longest_string).ends_with("truncated string"));
  CHECK(in_snapshot(longest_string + 1).ends_with("string too long"));

  CHECK(staging_error(snapshot_items("string", "", 0, longest_string) + 'x') == "");
  CHECK(
      staging_error(snapshot_items("string", "", 0, longest_string + 1) + 'x').ends_with("string too long"));

  store::meter usage;
  const auto header = [](char excess) { return std::string("\x80\x20\0\0", 4) + excess; };
  const auto in_file = [&](std::string_view bytes) {
    store::rdb::input([&bytes] { return std::exchange(bytes, {}); }, usage).string();
  };
  const auto in_payload = [&](std::string_view bytes) { store::rdb::input(bytes, usage).string(); };
  CHECK_THROWS_WITH(in_file(header(8)), "the data ends unexpectedly");
  CHECK_THROWS_WITH(in_file(header(9)), "a string is longer than 512 MB");
  CHECK_THROWS_WITH(in_payload(header(0)), "the data ends unexpectedly");
  CHECK_THROWS_WITH(in_payload(header(1)), "a string is longer than 512 MB");
}

TEST_CASE("format limits: commands leave a packed encoding exactly where the loader refuses it") {
  for (const auto& shape : packed_shapes) {
    INFO(shape.command, ' ', shape.max_members);
    const auto check = [&shape](const words& members, bool fits) {
      keyspace_fixture node;
      for (const auto& member : members)
        REQUIRE(node.run(fmt::format(fmt::runtime(shape.command), member)) == "1");
      CHECK((node.run("OBJECT ENCODING k") == fmt::format("\"{}\"", shape.encoding)) == fits);
      require_loadable(node);
      CHECK(verdict_on_records(shape.record(members)).empty() == fits);
    };
    words members;
    while (members.size() < shape.max_members)
      members.push_back(shape.member(members.size(), 64));
    check(members, true);
    members.push_back(shape.member(members.size(), 64));
    check(members, false);
    check({std::string(65, '1')}, false);
    members.pop_back();
    members.back() = members.front();
    CHECK(verdict_on_records(shape.record(members)) != "");
  }
  for (const std::size_t bytes : {64U, 65U})
    CHECK(
        verdict_on_records(snapshot_items("hash", 0, 1, 0, "k", "listpack", 1, "f", std::string(bytes, 'v')))
            .empty() == (bytes == 64));
}

TEST_CASE("format limits: the loader takes the times and counters that commands can set, and none beyond") {
  keyspace_fixture node;
  for (const auto* const line :
       {"SET s v PXAT {}", "HSET h f v", "HPEXPIREAT h {} FIELDS 1 f", "XADD x 1 f v", "XADD x 2 f v",
        "XGROUP CREATE x g 1 ENTRIESREAD {}", "XREADGROUP GROUP g c STREAMS x >",
        "XCLAIM x g c 0 2 TIME 0 RETRYCOUNT {}", "XCLAIM x g d 0 2", "XREADGROUP GROUP g d STREAMS x 0",
        "XAUTOCLAIM x g c 0 0"}) {
    REQUIRE_FALSE(node.execute(split_args(fmt::format(fmt::runtime(line), INT64_MAX)), 15).starts_with('-'));
    require_loadable(node);
  }
  constexpr std::uint64_t max = INT64_MAX;
  for (const unsigned excess : {0U, 1U}) {
    const auto stream = [](int records) {
      return snapshot_items("stream", 0, 1, 0, "k", 1, 0, 0, 0, 0, records);
    };
    const auto group = snapshot_items(1, "g", 0, 0, 0);
    for (const auto& record :
         {snapshot_items("string", 15 + excess, 1, 0, "k", "v"),
          snapshot_items("string", 0, 1, max - 1 + excess, "k", "v"),
          snapshot_items("hash", 0, 1, 0, "k", "hashtable-ttl", 1, "f", "v", max - 1 + excess),
          stream(1) + snapshot_items(0, 1, excess, 2, "f", "v"),
          stream(1) + snapshot_items(1, "g", 0, 0, max + 1 + excess),
          stream(2) + group + snapshot_items(2, "c", INT64_MIN / 2 - excess, 0),
          stream(3) + group + snapshot_items(2, "c", 0, 0, 3, 1, 0, 0, 0, max + excess)})
      CHECK(verdict_on_records(record).empty() == (excess == 0));
  }
}

TEST_CASE("format limits: the largest users that ACL SETUSER accepts can be loaded") {
  keyspace_fixture node;
  const auto accepts = [&node](const std::string& name, words rules) {
    rules.insert(rules.begin(), {"ACL", "SETUSER", name});
    return node.execute(rules) == "+OK\r\n";
  };
  CHECK(accepts(std::string(255, 'n'), {}));
  CHECK_FALSE(accepts(std::string(256, 'n'), {}));
  CHECK(accepts("many", words(1'023, "()")));
  CHECK_FALSE(accepts("many", {"~a"}));
  const auto room = (64 << 10) - std::string_view("off sanitize-payload ~ resetchannels -@all ").size();
  CHECK_FALSE(accepts("long", {'~' + std::string(room + 1, 'k')}));
  CHECK(accepts("long", {'~' + std::string(room, 'k')}));
  for (auto bytes = room; bytes > 0; bytes /= 2) // fills the table
    while (accepts(std::to_string(node.last_index.value), {'~' + std::string(bytes, 'k')})) {
    }
  CHECK(node.state.state().users->used_bytes() > (8 << 20) - 300);
  require_loadable(node);
}

TEST_CASE("format limits: the most users can be loaded") {
  auto users = *store::user_table::initial();
  while (users.put({std::to_string(users.entries().size())}).empty()) {
  }
  CHECK(users.entries().size() == 4'096);
  CHECK(verdict_on_records(snapshot_items("users", users.encode())) == "");
}

TEST_CASE("format limits: the most and the longest settings can be loaded, and no more") {
  for (const auto& [count, bytes, fits] :
       {std::tuple{1'024, 256U, true}, {1'025, 256U, false}, {1, 257U, false}}) {
    cluster::change_settings change;
    auto record = snapshot_items("settings", count);
    for (int n = 0; n < count; ++n) {
      change.settings.push_back({fmt::format("{:04}", n), std::string(bytes, 'v')});
      record += snapshot_items(change.settings.back().name, change.settings.back().value);
    }
    CHECK((keyspace_fixture().run(cluster::by_node(change)) == "OK") == fits);
    CHECK(verdict("keyspace 2\n" + snapshot_items(0, 0) + record + snapshot_items("end"), SIZE_MAX).empty() ==
          fits);
  }
}

TEST_CASE("format limits: WATCH keeps as many markers as the loader takes") {
  store::watch_table watched, loaded;
  for (std::uint64_t n = 1; n <= 65'537; ++n)
    watched.watch({0, n}, n);
  for (const auto& [watched_at, marker] : watched.markers())
    loaded.restore(watched_at, marker);
  CHECK(watched.markers().size() == 65'536);
  CHECK(loaded.markers().size() == 65'536);
  CHECK_FALSE(loaded.restore(70'000, {{0, 70'000}, 1}));
}

TEST_CASE("format limits: the target of a move takes the largest chunk and element, and no larger ones") {
  for (const std::size_t excess : {0U, 1U}) {
    auto piece = snapshot_items("string", "", 0, 1 << 20);
    piece.resize((256 << 10) - 4 + excess);
    CHECK(staging_error(piece).empty() == (excess == 0));
    CHECK(staging_error(snapshot_items("list", "", 0, 2, "a", (128U << 20U) - 4 + excess)).empty() ==
          (excess == 0));
  }
}

TEST_CASE("format limits: commands keep scripts and function names as unique as the loader requires") {
  keyspace_fixture node;
  const auto loads = [&node](const char* library, const char* function) {
    const auto code =
        fmt::format("#!lua name={}\nredis.register_function('{}', function() end)", library, function);
    return !node.execute({"FUNCTION", "LOAD", "REPLACE", code}).starts_with('-');
  };
  CHECK(loads("a", "f"));
  CHECK(loads("a", "F"));
  CHECK_FALSE(loads("b", "f"));
  CHECK(loads("b", "g"));
  CHECK(node.execute({"EVAL", "return redis.call('INCR', 'k')", "0"}) == ":1\r\n");
  CHECK(node.execute({"SCRIPT", "LOAD", "return redis.call('INCR', 'k')"}).starts_with("$40"));
  require_loadable(node);
  CHECK(verdict_on_records(snapshot_items("script", 0, "s", "", "script", 1, "s", ""))
            .ends_with("duplicate script"));
  CHECK(verdict_on_records(snapshot_items("library", "a", "", "", 1, "F", 0, 0) +
                           snapshot_items("library", "b", "", "", 1, "f", 0, 0))
            .ends_with("duplicate function"));
}

TEST_CASE("format limits: entries set exactly the member ids and clock offsets that the loader takes") {
  const auto accepts = [](replica_id last, const cluster::operation& op) {
    cluster::cluster_state state({last});
    const auto reply = state.apply({{}, 0, op}).value().reply;
    std::string bytes;
    state.write_snapshot(bytes);
    CHECK_FALSE(cluster::cluster_state::parser().read(bytes, true));
    return !reply.starts_with('-');
  };
  const auto loads = [](std::int64_t offset, int last_id) {
    return !cluster::cluster_state::parser().read(
        "cluster 3\n" + snapshot_items(0, offset, 5, last_id, 0) + "state\n", true);
  };
  for (const int excess : {0, 1}) {
    const replica_id last{static_cast<std::uint16_t>(65'533 + excess)};
    CHECK(accepts(last, cluster::add_member{"new", "", 5, last}) == (excess == 0));
    CHECK(accepts(last, cluster::replace_member{last, ""}) == (excess == 0));
    CHECK(loads(0, last.value + 1) == (excess == 0));
    const std::int64_t ms = std::chrono::milliseconds(std::chrono::years(100'000)).count() + excess;
    for (const auto offset : {ms, -ms}) {
      CHECK(accepts(last, cluster::set_clock_offset{offset}) == (excess == 0));
      CHECK(loads(offset, 0) == (excess == 0));
    }
  }
}

TEST_CASE("format limits: a shard loads its fullest directory and its longest texts") {
  slots::shard node("own", {0, 16'383});
  cluster::shard_knowledge other{{std::string(1'024, 'n')}};
  while (other.directory.size() < 1'023)
    other.directory.push_back({fmt::format("{:04}", other.directory.size())});
  node.must(cluster::add_shard{other});
  REQUIRE(node.info().directory.size() == 1'024);
  CHECK(node.change(cluster::add_shard{{{"z"}}}).reply == "-ERR The directory of shards is full\r\n");
  node.must(cluster::start_move{0, other.sender.name});
  node.must(cluster::cancel_move{node.last_index, cluster::to_valid_text(std::string(1'025, 'r'))});
  node.restart();
  auto fuller = node.info(), longer = node.info();
  fuller.directory.push_back({"z"});
  longer.last_cancelled.reason += 'r';
  CHECK_FALSE(fuller.is_valid());
  CHECK_FALSE(longer.is_valid());
}

TEST_CASE("format limits: the dialect of Redis lowers a field's expiry time to what its reader takes") {
  constexpr std::int64_t latest = (std::int64_t{1} << 48) - 1;
  for (const auto ms : {latest - 1, latest, latest + 1}) {
    keyspace_fixture node;
    REQUIRE(node.run(fmt::format("HSETEX k PXAT {} FIELDS 1 f v", ms)) == "1");
    std::string payload;
    for (const auto& entry : node.state.state().databases[0].items())
      payload = store::rdb::encode_payload(entry.value->value, store::rdb::dialect::redis);
    REQUIRE(node.execute({"RESTORE", "copy", "0", payload}) == "+OK\r\n");
    CHECK(node.run("HPEXPIRETIME copy FIELDS 1 f") == fmt::format("[{}]", std::min(ms, latest)));
  }
}

TEST_CASE("format limits: an RDB value may expand to its limit, and no further") {
  store::meter usage;
  store::rdb::input in(std::string_view("x"), usage);
  in.byte();
  CHECK_NOTHROW(in.check_value_size((128 << 20) + 4'096));
  CHECK_THROWS(in.check_value_size((128 << 20) + 4'097));
}

TEST_CASE("format limits: the verifier and the loader agree on each changed byte of every encoding") {
  const std::string large(65, 'x');
  for (const auto& lines :
       std::vector<words>{{"SADD k 1 2 3"},
                          {"SADD k a b c"},
                          {"HSET k a 1 b 2 c 3"},
                          {"ZADD k 1 a 2 b 2 c"},
                          {"SADD k a b c " + large, "SREM k " + large},
                          {"HSET k a 1 b 2 c " + large, "HSET k c 3"},
                          {"ZADD k 1 a 2 b 2 c 3 " + large, "ZPOPMAX k"},
                          {"XADD k 1 f v", "XADD k 2 f v", "XGROUP CREATE k a 0", "XGROUP CREATE k b 0",
                           "XGROUP CREATECONSUMER k a a", "XREADGROUP GROUP a b STREAMS k >",
                           "XREADGROUP GROUP b a STREAMS k >"}}) {
    keyspace_fixture node;
    for (const auto& line : lines)
      node.run(line);
    const auto snapshot = node.snapshot();
    for (std::size_t offset = 0; offset < snapshot.size(); ++offset)
      for (const int change : {-2, -1, 1, 2, 128}) {
        auto changed = snapshot;
        changed[offset] = static_cast<char>(changed[offset] + change);
        verdict(changed, 1 + offset % 7);
      }
  }
}

TEST_CASE("format limits: verifying a node's own snapshot does not copy a large element") {
  keyspace_fixture node;
  node.execute({"RPUSH", "k", std::string(4 << 20, 'x')});
  std::string snapshot;
  cluster::cluster_state({replica_id{0}}).write_snapshot(snapshot);
  snapshot += node.snapshot();
  store::counted_heap::take_peak();
  const auto before = store::counted_heap::bytes();
  CHECK_FALSE(store::replicated_store::make_snapshot_verifier()->read(snapshot, true));
  CHECK(store::counted_heap::take_peak() - before < (256 << 10));
}

} // namespace troupe::test::format_limits
