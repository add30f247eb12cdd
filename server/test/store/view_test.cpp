// A snapshot in progress keeps a bounded amount of old data alive.

#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::views {

namespace {

constexpr int hash_count = 300;

/// About 4 MB of packed hashes, each of which a write copies whole.
struct packed_hashes : keyspace_fixture {
  packed_hashes() {
    for (int key = 0; key < hash_count; ++key) {
      std::vector<std::string> args{"HSET", fmt::format("h{}", key), "n", "0"};
      for (int field = 0; field < 100; ++field)
        args.insert(args.end(), {fmt::format("{:060}", field), std::string(60, 'v')});
      execute(args);
    }
  }

  /// Returns what the writes report as allocated.
  std::size_t increment_all() {
    std::size_t bytes = 0;
    for (int key = 0; key < hash_count; ++key)
      bytes += submit(cluster::run_command{to_command(fmt::format("HINCRBY h{} n 1", key))}).allocated_bytes;
    return bytes;
  }

  std::int64_t data_bytes() const { return static_cast<std::int64_t>(state.used_bytes()); }
};

/// Returns the peak growth of the heap during the call.
template <class F>
std::int64_t heap_growth_of(F action) {
  store::counted_heap::take_peak();
  const auto before = store::counted_heap::bytes();
  action();
  return store::counted_heap::take_peak() - before;
}

} // namespace

TEST_SUITE_BEGIN("views");

TEST_CASE_FIXTURE(packed_hashes, "a write reports the collections that it copies for a view") {
  CHECK(increment_all() == 0);
  const auto writer = state.take_snapshot();
  CHECK(increment_all() > state.used_bytes() * 9 / 10);
  CHECK(increment_all() < 10'000);
}

TEST_CASE_FIXTURE(packed_hashes, "a view releases the keys that its reader has passed") {
  const auto writer = state.take_snapshot();
  std::string bytes;
  REQUIRE(!writer->write_chunk(bytes, state.used_bytes() * 3 / 4));
  CHECK(heap_growth_of([this] { increment_all(); }) < data_bytes() / 3);
}

TEST_CASE_FIXTURE(packed_hashes, "a view that exceeds its allowance is dropped") {
  state.set_min_view_allowance(0);
  const auto writer = state.take_snapshot();
  CHECK(heap_growth_of([this] { increment_all(); }) < data_bytes() / 2);
  CHECK(writer->is_abandoned());
}

TEST_CASE_FIXTURE(packed_hashes, "messages and short-lived keys do not count against a view") {
  state.set_min_view_allowance(0);
  const auto writer = state.take_snapshot();
  const std::string text(100'000, 'v');
  for (int round = 0; round < 100; ++round) {
    execute({"PUBLISH", "channel", text});
    execute({"RPUSH", "queue", text});
    execute({"LPOP", "queue"});
  }
  CHECK(!writer->is_abandoned());
}

TEST_CASE_FIXTURE(keyspace_fixture,
                  "a new TTL or name does not copy a string, and a view keeps its old value") {
  run("SETRANGE k 999999 x");
  const auto expected = snapshot();
  const auto writer = state.take_snapshot();
  CHECK(heap_growth_of([this] {
          for (const auto* const line : {"EXPIRE k 100", "PERSIST k", "RENAME k l", "MOVE l 1"})
            run(line);
        }) < 10'000);
  CHECK(run("SETBIT l 0 1", 1) == "0");
  std::string bytes;
  CHECK(writer->write_chunk(bytes, SIZE_MAX / 2));
  CHECK(bytes == expected);
}

TEST_CASE_FIXTURE(keyspace_fixture, "a small write to a long string copies one page for a view") {
  state.set_min_view_allowance(0);
  run("SETRANGE k 9999999 x");
  const auto writer = state.take_snapshot();
  for (const auto* const line : {"SETBIT k 0 1", "SETRANGE k 5000000 x", "APPEND k x"})
    CHECK_MESSAGE(heap_growth_of([&] { run(line); }) < 25'000, line);
  CHECK(!writer->is_abandoned());
}

TEST_CASE_FIXTURE(keyspace_fixture, "a snapshot names a consumer once, however many entries it has pending") {
  for (int n = 0; n < 400; ++n)
    run("XADD x * f v");
  run("XGROUP CREATE x g 0");
  execute({"XREADGROUP", "GROUP", "g", std::string(30'000, 'c'), "STREAMS", "x", ">"});
  REQUIRE(run("XPENDING x g").starts_with("[400 "));
  CHECK(snapshot().size() < 2 * state.used_bytes());
}

TEST_SUITE_END();

} // namespace troupe::test::views
