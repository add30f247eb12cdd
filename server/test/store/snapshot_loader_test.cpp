// Loading and verifying a keyspace's snapshot in chunks.

#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>

namespace troupe::test::loading {

namespace {

using mode = store::snapshot_loader::mode;

std::string snapshot_with_every_type() {
  keyspace_fixture fixture;
  for (const auto* command :
       {"SET text value PX 100", "SET number 12", "SET empty \"\"", "RPUSH list a b", "HSET hash f v g w",
        "HPEXPIRE hash 50 FIELDS 1 f", "HSET packed f v", "SADD set a b", "ZADD zset 1 a 2.5 b",
        "XADD stream 1-1 f v", "XGROUP CREATE stream group 0",
        "XREADGROUP GROUP group consumer STREAMS stream >"})
    fixture.run(command);
  fixture.run("SET text other", 3);
  return fixture.snapshot();
}

std::optional<std::string> parse_error(mode purpose, const std::string& text, std::size_t chunk_bytes) {
  store::snapshot_loader loader(purpose);
  return read_in_chunks(loader, text, chunk_bytes);
}

/// Serializes what was loaded.
std::string reloaded(const std::string& text, std::size_t chunk_bytes) {
  keyspace_fixture target;
  const auto reader = target.state.make_snapshot_reader();
  REQUIRE(read_in_chunks(*reader, text, chunk_bytes) == std::nullopt);
  target.state.load_snapshot(*reader);
  return target.snapshot();
}

} // namespace

TEST_CASE("a snapshot loads from chunks of any size") {
  const auto text = snapshot_with_every_type();
  for (std::size_t chunk_bytes = 1; chunk_bytes <= text.size(); ++chunk_bytes) {
    CAPTURE(chunk_bytes);
    CHECK(reloaded(text, chunk_bytes) == text);
  }
}

TEST_CASE("a stream with more than INT64_MAX added entries survives a snapshot") {
  keyspace_fixture source;
  for (const auto* const command :
       {"XADD s 1 f v", "XSETID s 1 ENTRIESADDED 9223372036854775807", "XADD s 2 f v", "XADD s 3 f v",
        "XGROUP CREATE s g 2", "XREADGROUP GROUP g c STREAMS s >"})
    REQUIRE_FALSE(source.run(command).starts_with("ERR"));
  const auto text = source.snapshot();
  CHECK(reloaded(text, text.size()) == text);
}

TEST_CASE("a string that spans many chunks is restored") {
  std::string value;
  while (value.size() < 300'000)
    value += std::to_string(value.size());
  keyspace_fixture source;
  source.execute({"SET", "large", value});
  const auto text = source.snapshot();
  for (const std::size_t chunk_bytes : {7U, 4'096U, 100'001U})
    CHECK(reloaded(text, chunk_bytes) == text);
}

TEST_CASE("an oversized string is rejected before its bytes arrive") {
  keyspace_fixture source;
  source.run("SET key value");
  const auto text = source.snapshot();
  const auto start = text.substr(0, text.find("\5value")) + snapshot_items(99'999'999'999) + 'x';
  for (const auto purpose : {mode::load, mode::verify})
    CHECK(store::snapshot_loader(purpose).read(start, false).value_or("").ends_with("string too long"));
}

TEST_CASE("scores survive a snapshot exactly, and one that no sorted set can hold is rejected") {
  keyspace_fixture source;
  source.run("ZADD z -inf a -0.1 b 0 c 5e-324 d 1 e 1.7976931348623157e308 f inf g");
  keyspace_fixture target;
  const auto reader = target.state.make_snapshot_reader();
  REQUIRE(reader->read(source.snapshot(), true) == std::nullopt);
  target.state.load_snapshot(*reader);
  CHECK(target.run("ZCARD z") == "7");
  CHECK(target.run("ZRANGE z 0 -1 WITHSCORES") == source.run("ZRANGE z 0 -1 WITHSCORES"));
  const auto zero = snapshot_items(0, "c");
  for (const int swapped_bits : {0xF87F, 0x80}) { // NaN and -0
    auto text = source.snapshot();
    text.replace(text.find(zero), zero.size(), snapshot_items(swapped_bits, "c"));
    CHECK(parse_error(mode::load, text, 13).value_or("").ends_with("invalid score"));
  }
}

TEST_CASE("the verifier keeps no keys") {
  store::snapshot_loader verifier(mode::verify);
  REQUIRE(read_in_chunks(verifier, snapshot_with_every_type(), 1) == std::nullopt);
  for (const auto& database : verifier.result().databases)
    CHECK(database.items().empty());
}

TEST_CASE("the verifier rejects exactly the snapshots that the loader rejects") {
  const auto text = snapshot_with_every_type();
  const auto check_same_verdict = [](const std::string& corrupt) {
    CAPTURE(corrupt);
    CHECK(parse_error(mode::verify, corrupt, 13) == parse_error(mode::load, corrupt, 13));
  };
  for (std::size_t offset = 0; offset < text.size(); ++offset) {
    check_same_verdict(text.substr(0, offset));
    for (const std::string& replacement : {std::string(), std::string(1, '\0'), std::string("\1"),
                                           std::string("a"), std::string("\x80"), std::string("\xFF")})
      check_same_verdict(std::string(text).replace(offset, 1, replacement));
  }
}

TEST_CASE("expiry times and members that are loaded in several sorted runs are all found") {
  constexpr int count = 4'000;
  keyspace_fixture source, target;
  const auto name_of = [](int n) { return std::string(n == 2'500 ? 300 : 1, 'm') + std::to_string(n); };
  for (int n = 0; n < count; ++n) {
    source.execute({"ZADD", "z", std::to_string(n), name_of(n)});
    source.execute({"PSETEX", name_of(n), std::to_string(1 + n), "v"}, n % 4 == 0 ? 1 : 0);
  }
  auto snapshot = source.snapshot();
  const auto reader = target.state.make_snapshot_reader();
  REQUIRE_FALSE(read_in_chunks(*reader, snapshot, 1'000));
  target.state.load_snapshot(*reader);
  CHECK(target.state.used_bytes() == source.state.used_bytes());
  const auto& databases = target.state.state().databases;
  for (int n = 0; n < count; ++n) {
    REQUIRE(target.run("ZRANK z " + name_of(n)) == std::to_string(n));
    REQUIRE(databases[0].size() + databases[1].size() == static_cast<std::size_t>(1 + count - n));
    target.state.advance_time({++target.now.ms});
  }

  source.run("DEL m3001");
  snapshot = source.snapshot();
  snapshot.replace(snapshot.find("m3001"), 5, "m1999");
  store::snapshot_loader loader(mode::load);
  CHECK(read_in_chunks(loader, snapshot, 1'000).value_or("").ends_with("member does not fit the encoding"));
}

} // namespace troupe::test::loading
