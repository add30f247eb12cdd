// What the store does as its process runs short of memory.

#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::store_budget {

namespace {

using store::memory_level;

constexpr std::int64_t megabyte = 1'000'000;

/// Limits the counted heap. The reserve is 2 MB.
struct heap_budget final : store::memory_budget {
  memory_level level_after(std::uint64_t bytes) override {
    const auto left = limit - store::counted_heap::bytes() - static_cast<std::int64_t>(bytes);
    return left >= 2 * megabyte ? memory_level::ok
           : left >= megabyte   ? memory_level::low
                                : memory_level::critical;
  }
  void leave(std::int64_t bytes) { limit = store::counted_heap::bytes() + bytes; }

  std::int64_t limit = INT64_MAX / 2;
};

/// Has 10 MB in strings, each of which a write copies whole.
struct limited_node : keyspace_fixture {
  limited_node() {
    state.set_gauges({.heap_bytes = store::counted_heap::bytes, .budget = &budget});
    for (int key = 0; key < 1'000; ++key) {
      execute({"SET", std::to_string(key), std::string(10'000, 'v')});
      touch_all.push_back(fmt::format("SETBIT {} 0 1", key));
    }
  }
  /// As a follower does, without a trial.
  std::string apply(const cluster::operation& op) {
    return state.apply({++last_index, {1}, now}, 0, op, options).reply;
  }

  heap_budget budget;
  std::vector<std::string> touch_all;
};

const auto refusal = fmt::format("-{}\r\n", store::no_memory_error);

} // namespace

TEST_SUITE_BEGIN("memory budget");

TEST_CASE_FIXTURE(limited_node, "a view is dropped in the middle of an entry whose copies would not fit") {
  limited_node unlimited;
  const auto expected = unlimited.apply(multi(touch_all));
  const cluster::operation transaction = multi(touch_all);
  const auto writer = state.take_snapshot();
  budget.leave(4 * megabyte);
  store::counted_heap::take_peak();
  const auto reply = apply(transaction);
  CHECK(store::counted_heap::take_peak() < budget.limit);
  CHECK(writer->is_abandoned());
  CHECK(reply == expected);
  CHECK(snapshot() == unlimited.snapshot());
}

TEST_CASE_FIXTURE(limited_node, "a follower without maxmemory frees deleted data before a tried write") {
  for (int key = 1'000; key < 20'000; ++key)
    execute({"SET", std::to_string(key), "v"});
  apply(multi({"FLUSHALL"}));
  budget.leave(3 * megabyte);
  store::counted_heap::take_peak();
  apply(multi({"SETRANGE k 6000000 x"}));
  CHECK(store::counted_heap::take_peak() < budget.limit);
}

TEST_CASE_FIXTURE(limited_node, "a view keeps to its allowance within an entry, also if memory abounds") {
  const cluster::operation transaction = multi(touch_all);
  state.set_min_view_allowance(0);
  const auto writer = state.take_snapshot();
  store::counted_heap::take_peak();
  const auto before = store::counted_heap::bytes();
  apply(transaction);
  CHECK(store::counted_heap::take_peak() - before < 5 * megabyte);
}

TEST_CASE_FIXTURE(limited_node, "when memory is low, only the views that hold much are dropped") {
  state.set_min_view_allowance(megabyte);
  const auto large = state.take_snapshot();
  apply(multi({touch_all.begin(), touch_all.begin() + 200}));
  const auto small = state.take_snapshot();
  run("SETBIT 999 0 1");
  REQUIRE(!large->is_abandoned());
  budget.leave(3 * megabyte / 2);
  state.limit_views();
  CHECK(large->is_abandoned());
  CHECK(!small->is_abandoned());
  CHECK(budget.level() == memory_level::ok);
}

TEST_CASE_FIXTURE(limited_node, "if the data alone fills the budget, a view lasts until the next write") {
  budget.leave(0);
  const auto writer = state.take_snapshot();
  state.limit_views();
  CHECK(run("STRLEN 0") == "10000");
  CHECK(!writer->is_abandoned());
  CHECK(run("DEL 0") == "1");
  CHECK(writer->is_abandoned());
}

TEST_CASE_FIXTURE(limited_node, "at the end of the budget, large requests fail and small ones work") {
  for (int n = 0; n < 8; ++n)
    execute({"RPUSH", "list", std::string(megabyte, 'e')});
  const std::vector<std::vector<std::string>> large_requests{{"SETRANGE", "long", "20000000", "x"},
                                                             {"LRANGE", "list", "0", "-1"}};
  budget.leave(0);
  for (const auto& request : large_requests)
    CHECK_MESSAGE(execute(request).substr(0, 200) == refusal, request.front());
  CHECK(run("EXISTS long") == "0");
  CHECK(execute({"EVAL", "return redis.call('del', 'list', '1')", "0"}) == ":2\r\n");

  budget.leave(1'000 * megabyte);
  for (const auto& request : large_requests)
    CHECK_MESSAGE(!execute(request).starts_with('-'), request.front());
}

TEST_CASE_FIXTURE(limited_node, "a view is dropped before one command copies more pages than fit") {
  run("SETRANGE bits 9999999 x");
  run(set_limit("max-request-memory", megabyte));
  std::vector<std::string> args{"BITFIELD", "bits"};
  for (int byte = 0; byte < 10 * megabyte; byte += 10'000)
    args.insert(args.end(), {"SET", "u8", fmt::format("#{}", byte), "1"});
  const cluster::operation write = cluster::run_command{to_command(args)};
  const auto writer = state.take_snapshot();
  budget.leave(4 * megabyte);
  store::counted_heap::take_peak();
  apply(write);
  CHECK(store::counted_heap::take_peak() < budget.limit);
}

TEST_CASE_FIXTURE(limited_node, "deleted and expired data is freed before a write that needs its memory") {
  run(set_limit("maxmemory", 130 * megabyte));
  run("SETRANGE old 99999999 x");
  budget.leave(4 * megabyte);
  SUBCASE("deleted") { run("DEL old"); }
  SUBCASE("expired") {
    run("PEXPIRE old 1");
    now.ms += 10;
  }
  store::counted_heap::take_peak();
  apply(cluster::run_command{to_command("SETRANGE new 99999999 x")});
  CHECK(store::counted_heap::take_peak() < budget.limit);
}

TEST_SUITE_END();

} // namespace troupe::test::store_budget
