// No step needs memory in proportion to the size of a value. See server/docs/design/exhaustion.md.

#include "server/store/rdb/file_writer.hpp"
#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <map>

namespace troupe::test::nothing_large {

namespace {

using mode = store::snapshot_loader::mode;
using lines = std::vector<std::string>;

constexpr std::size_t chunk_bytes = 16 << 10;
constexpr std::int64_t max_step_bytes = 256 << 10;

struct heap_usage {
  std::int64_t peak; ///< both are relative to the start
  std::int64_t kept;

  std::int64_t temporary() const { return peak - kept; }
};

template <class F>
heap_usage measure(F action) {
  store::counted_heap::take_peak();
  const auto before = store::counted_heap::bytes();
  action();
  return {store::counted_heap::take_peak() - before, store::counted_heap::bytes() - before};
}

/// Commands that add one part to the key. {0} is the part's number, and {1} a text that begins with it.
const std::map<std::string, lines> large_shapes{
    {"string", {"APPEND k {1}"}},
    {"list", {"RPUSH k {1}"}},
    {"set", {"SADD k {1}"}},
    {"sorted set", {"ZADD k {0} {1}"}},
    {"hash", {"HSET k {1} v"}},
    {"hash with TTLs", {"HSETEX k EX 1{0} FIELDS 1 {1} v"}},
    {"stream", {"XADD k {0} f {1}"}},
    {"stream with groups", {"XGROUP CREATE k {1} 0 MKSTREAM"}},
    {"stream with consumers",
     {"XADD k {0} f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g {1} COUNT 1 STREAMS k >"}},
    {"scripts", {"SCRIPT LOAD --{1}"}},
};

void fill(keyspace_fixture& node, const lines& formats, int parts) {
  for (int n = 1; n <= parts; ++n)
    for (const auto& format : formats)
      node.run(fmt::format(fmt::runtime(format), n, fmt::format("{:x<1000}", n)));
}

template <class Writer>
void write_in_chunks(Writer&& writer) {
  for (std::string chunk; !writer.write_chunk(chunk, chunk_bytes);)
    chunk.clear();
}

/// The arguments of a command that adds `count` elements of 60 bytes.
std::string elements(int count, std::string_view prefix = "") {
  std::string text;
  for (int n = 0; n < count; ++n)
    text += fmt::format(" {}{:060}", prefix, n);
  return text;
}

} // namespace

TEST_SUITE_BEGIN("nothing is large");

TEST_CASE("a large value is stored, snapshotted, verified, loaded and exported piece by piece") {
  for (const auto& shape : large_shapes) {
    CAPTURE(shape.first);
    keyspace_fixture node;
    CHECK(measure([&] { fill(node, shape.second, 1'500); }).temporary() < max_step_bytes);
    REQUIRE(node.state.used_bytes() > 5 * max_step_bytes);
    CHECK(measure([&] { write_in_chunks(*node.state.take_snapshot()); }).peak < max_step_bytes);
    CHECK(measure([&] {
            write_in_chunks(store::rdb::file_writer(node.state.state(), store::rdb::dialect::valkey));
          }).peak < max_step_bytes);

    const auto text = node.snapshot();
    store::snapshot_loader verifier(mode::verify), loader(mode::load);
    CHECK(measure([&] { CHECK(!read_in_chunks(verifier, text, chunk_bytes)); }).peak < max_step_bytes);
    CHECK(measure([&] { CHECK(!read_in_chunks(loader, text, chunk_bytes)); }).temporary() < max_step_bytes);
  }
}

TEST_CASE("the verifier rejects what the loader rejects, also after it has dropped members") {
  random_source rng(1, 0);
  for (const auto& shape : large_shapes) {
    CAPTURE(shape.first);
    keyspace_fixture node;
    fill(node, shape.second, 150);
    const auto text = node.snapshot();
    for (int round = 0; round < 20; ++round) {
      // The numbers of a record are between the texts, and the last records have no text at all.
      const auto from = round % 2 == 0 ? rng.below(text.size()) : text.size() - 1 - rng.below(1'000);
      auto corrupt = text;
      corrupt[text.find_first_not_of('x', from)] = static_cast<char>(rng.below(256));
      store::snapshot_loader verifier(mode::verify), loader(mode::load);
      CHECK(read_in_chunks(verifier, corrupt, chunk_bytes) == read_in_chunks(loader, corrupt, chunk_bytes));
    }
  }
}

TEST_CASE("the verifier checks the order of a member against one of an earlier chunk") {
  const std::string large(2 * chunk_bytes, 'x');
  const auto error_for = [](const std::string& type, const std::string& value) {
    const auto text =
        "keyspace 2\n" + snapshot_items(0, 1, type, 0, 1, 0, "k") + value + snapshot_items("end");
    store::snapshot_loader verifier(mode::verify);
    const auto error = read_in_chunks(verifier, text, chunk_bytes);
    CHECK(error == store::snapshot_loader(mode::load).read(text, true));
    return error.value_or("");
  };
  const auto is_unordered = [&](const std::string& type, const auto&... items) {
    return error_for(type, snapshot_items(items...)).ends_with("out of order");
  };
  CHECK(is_unordered("set", "hashtable", 2, large, large));
  CHECK(is_unordered("hash", "hashtable-ttl", 2, "f", large, 5, "f", "v", 5));
  CHECK(is_unordered("zset", "skiplist", 2, 0, large, 0, "a"));

  const auto stream_error = [&](int records, const std::string& bytes) {
    return error_for("stream", snapshot_items(9, 0, 0, 0, 2, records) + bytes);
  };
  const auto entry = [&](int id) { return snapshot_items(0, id, 0, 2, "f", large); };
  const auto group = [](const std::string& name) { return snapshot_items(1, name, 0, 0, 0); };
  const auto consumer = [](const std::string& name) { return snapshot_items(2, name, 0, 0); };
  const auto pending = [](int id, int consumer_rank) {
    return snapshot_items(3, id, 0, consumer_rank, 0, 1);
  };
  const auto two_consumers = group("g") + consumer("a") + consumer(large);
  CHECK(stream_error(5, two_consumers + pending(1, 1) + pending(2, 0)) == "");
  CHECK(stream_error(4, two_consumers + pending(1, 2)) != "");
  CHECK(stream_error(4, two_consumers + consumer("b")) != "");
  CHECK(stream_error(6, two_consumers + group("h") + consumer("a") + pending(1, 1)) != "");
  CHECK(stream_error(2, entry(2) + entry(1)) != "");
  CHECK(stream_error(2, group(large) + group("a")) != "");
}

TEST_CASE("a node frees its data before it loads a snapshot, also if an export holds it") {
  keyspace_fixture node;
  fill(node, {"APPEND k {1}"}, 1'000);
  const auto backup = node.state.take_backup();
  const auto usage = measure([&] {
    node.state.discard_keys();
    while (node.state.free_step()) {
    }
  });
  CHECK(backup->is_abandoned());
  CHECK(usage.kept < -1'000'000);
}

TEST_CASE("a trial's small change to each of many values costs much less than the values") {
  constexpr int key_count = 300; // more commands than a cheap transaction has
  const std::pair<std::string, lines> shapes[] = {
      {"HSET {0}" + elements(130), {"HDEL {0}" + elements(1)}},
      {"HSET {0}" + elements(130),
       {"EXPIRE {0} 100", "HSET {0} f v" + elements(1) + " v", "HINCRBY {0} n 1"}},
      {"SADD {0}" + elements(128), {"SREM {0}" + elements(1)}},
      {"ZADD {0}" + elements(120, "1 "), {"ZADD {0} 2" + elements(1)}},
      {"RPUSH {0}" + elements(130), {"LSET {0} 129 v"}},
      {"SETRANGE {0} 8000 x", {"SETBIT {0} 0 1", "APPEND {0} x"}},
      {"SETRANGE {0} 64000 x", {"SETRANGE {0} 14335 ab", "APPEND {0} x"}},
      {"SET {0} HYLL" + std::string(12'300, '\0'), {"PFADD {0} a"}},
  };
  for (const auto& shape : shapes) {
    CAPTURE(shape.second.front());
    keyspace_fixture node;
    lines changes;
    for (int key = 0; key < key_count; ++key) {
      node.run(fmt::format(fmt::runtime(shape.first), key));
      for (const auto& format : shape.second)
        changes.push_back(fmt::format(fmt::runtime(format), key));
    }
    node.run(set_limit("max-request-memory", key_count * 2'000));
    const auto reply = node.run(multi(changes));
    CHECK_MESSAGE(reply.find("ERR") == reply.npos, reply.substr(0, 100));
  }
}

TEST_CASE("a view is dropped if its copies would make a trial fail, but not earlier") {
  keyspace_fixture node;
  lines changes;
  for (int key = 0; key < 600; ++key) {
    node.run(fmt::format("SETRANGE {} 9999 x", key));
    changes.push_back(fmt::format("SETBIT {} 0 1", key));
  }
  node.run(set_limit("max-request-memory", 5'000'000));
  auto view = node.state.take_snapshot();
  CHECK(node.run(multi({changes.begin(), changes.begin() + 300})).starts_with("[0 0"));
  CHECK(!view->is_abandoned());
  for (int key = 0; key < 300; ++key)
    node.run(fmt::format("SETBIT {} 0 0", key));
  view.reset();
  while (node.state.free_step()) { // the trial would otherwise reuse the memory of the first view's copies
  }
  view = node.state.take_snapshot();
  CHECK(node.run(multi(changes)).starts_with("[0 0"));
  CHECK(view->is_abandoned());
}

TEST_CASE("a trial's many changes to one value cost about as much as the value") {
  keyspace_fixture node;
  node.run("HSET h" + elements(130));
  node.run("SETRANGE s 8000 x");
  const auto savepoint = node.state.make_savepoint();
  const auto usage = measure([&] { fill(node, {"HINCRBY h n 1", "SETRANGE s 0 {0}"}, 1'000); });
  CHECK(usage.kept < 50'000);
}

TEST_CASE("a rollback leaves a view sharing everything that it shared before") {
  keyspace_fixture node;
  node.run("HSET h" + elements(130));
  node.run("SETRANGE s 99999 x");
  const auto view = node.state.take_snapshot();
  for (const auto* const line : {"EXPIRE h 100", "SETBIT s 0 1"}) // the items are no longer shared
    node.run(line);
  const auto usage = measure([&] {
    const auto savepoint = node.state.make_savepoint();
    for (const auto* const line : {"EXPIRE h 200", "HSET h f v", "SETBIT s 1 1", "SETBIT s 500000 1"})
      node.run(line);
  });
  CHECK(usage.kept < 2'000);
}

TEST_SUITE_END();

} // namespace troupe::test::nothing_large
