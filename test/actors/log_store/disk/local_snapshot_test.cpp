// Local snapshots are written in the background, and log appends take priority.

#include "test/actors/log_store/disk/disk_support.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <fmt/format.h>

using namespace troupe;
using namespace troupe::test;
using disk::disk_error;
using disk::disk_log;

namespace {

/// A log with entries 1 to 10, and snapshot data that takes four chunks.
struct local_snapshot_fixture : disk_fixture {
  std::optional<disk_log> log;
  const std::string state = std::string(180, 's');
  const std::string name = disk::snapshot_name({{6}, {1}});

  local_snapshot_fixture() {
    log.emplace(disk, test_identity, small_segments);
    persist(*log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 10; ++i)
      persist(*log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  }
  bool has_file(const std::string& file) {
    const auto names = disk.list();
    return std::find(names.begin(), names.end(), file) != names.end();
  }
  /// Simulates a power failure and returns the recovered state.
  raft::stored_state crash_and_recover() {
    log.reset();
    disk.lose_power();
    log.emplace(disk, test_identity, small_segments);
    return log->take_recovered_state();
  }
};

} // namespace

TEST_CASE_FIXTURE(local_snapshot_fixture, "local snapshot: appends do not wait for a snapshot in progress") {
  const auto before = disk.operations();
  persist_batch(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {make_entry(11, 1)}});
  CHECK(disk.operations() == before + 3); // write, sync and marker, as without a snapshot
  CHECK(log->has_pending_snapshot());
  log->write_snapshot_step();
  log->write_snapshot_step();
  CHECK(has_file(name + ".new"));
  const auto during_snapshot = disk.operations();
  persist_batch(*log, {{}, nullptr, std::nullopt, {make_entry(12, 1)}});
  CHECK(disk.operations() == during_snapshot + 3);
  SUBCASE("crash before the snapshot completes") {
    const auto recovered = crash_and_recover();
    CHECK(recovered.snapshot == nullptr);
    CHECK(recovered.entries.size() == 12);
    CHECK_FALSE(has_file(name + ".new"));
  }
  SUBCASE("crash after the snapshot completes") {
    flush_snapshots(*log);
    const auto recovered = crash_and_recover();
    REQUIRE(recovered.snapshot);
    CHECK(recovered.snapshot->data == state);
    CHECK(recovered.entries.size() == 6);
  }
}

TEST_CASE_FIXTURE(local_snapshot_fixture, "local snapshot: each step writes at most one chunk") {
  persist_batch(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  std::size_t steps = 0;
  for (std::size_t written = log->bytes_written(); log->has_pending_snapshot();
       written = log->bytes_written()) {
    log->write_snapshot_step();
    CHECK(log->bytes_written() - written <= small_segments.snapshot_chunk_bytes + 100); // plus the header
    ++steps;
  }
  CHECK(steps == 1 + 4 + 1);
}

TEST_CASE_FIXTURE(local_snapshot_fixture, "local snapshot: a power failure at any step loses no data") {
  bool completed = false;
  std::size_t operations = 1;
  for (; !completed && operations < 100; ++operations) {
    CAPTURE(operations);
    local_snapshot_fixture env;
    actors::memory_storage model;
    model.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 11; ++i)
      model.apply({{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    persist_batch(*env.log, {{}, make_snapshot(10, 1, state), std::nullopt, {make_entry(11, 1)}});
    env.disk.interrupt(operations, nullptr);
    while (env.log->has_pending_snapshot() && !env.disk.is_interrupted())
      env.log->write_snapshot_step();
    completed = !env.disk.is_interrupted();
    const auto recovered = env.crash_and_recover();
    if (recovered.snapshot) {
      REQUIRE(recovered.snapshot);
      CHECK(recovered.snapshot->data == state);
      model.apply({{}, recovered.snapshot, std::nullopt, {}});
    }
    CHECK((recovered.snapshot || !completed));
    const auto loss = testkit::check_recovered_state(model, {}, recovered);
    CHECK_MESSAGE(loss.empty(), loss);
    CHECK(env.disk.list().size() == 2 + (recovered.snapshot ? 1 : 0) + env.segments() - 1);
  }
  CHECK(operations > 15);
}

TEST_CASE_FIXTURE(local_snapshot_fixture,
                  "local snapshot: new segments refer to the previous snapshot until it is durable") {
  persist(*log, {{}, make_snapshot(2, 1, "older"), std::nullopt, {}});
  persist_batch(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  log->write_snapshot_step();
  log->write_snapshot_step();
  const auto before = segments();
  for (std::uint64_t i = 11; segments() < before + 2; ++i)
    persist_batch(*log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  const auto recovered = crash_and_recover();
  REQUIRE(recovered.snapshot);
  CHECK(recovered.snapshot->data == "older");
  CHECK(recovered.entries.front()->index == log_index{3});
}

TEST_CASE_FIXTURE(local_snapshot_fixture, "local snapshot: only the newest queued snapshot is written next") {
  persist_batch(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  log->write_snapshot_step();
  log->write_snapshot_step();
  persist_batch(*log, {{}, make_snapshot(7, 1, "newer"), std::nullopt, {}});
  persist_batch(*log, {{}, make_snapshot(8, 1, "newest"), std::nullopt, {}});
  while (has_file(name + ".new"))
    log->write_snapshot_step();
  CHECK(has_file(name));
  CHECK(log->has_pending_snapshot());
  flush_snapshots(*log);
  CHECK_FALSE(has_file(name));
  CHECK_FALSE(has_file(disk::snapshot_name({{7}, {1}})));
  const auto recovered = crash_and_recover();
  REQUIRE(recovered.snapshot);
  CHECK(recovered.snapshot->data == "newest");
  CHECK(recovered.entries.size() == 2);
}

TEST_CASE_FIXTURE(local_snapshot_fixture,
                  "local snapshot: an installed snapshot cancels it and is durable immediately") {
  persist_batch(*log, {raft::hard_state{{2}, {0}}, make_snapshot(6, 1, state), std::nullopt, {}});
  SUBCASE("before it starts") {}
  SUBCASE("while it is being written") {
    log->write_snapshot_step();
    log->write_snapshot_step();
  }
  SUBCASE("while another is queued") {
    log->write_snapshot_step();
    persist_batch(*log, {{}, make_snapshot(7, 1, "newer"), std::nullopt, {}});
  }
  SUBCASE("in the same batch as another") {
    log->apply({{}, make_snapshot(7, 1, "newer"), std::nullopt, {}});
  }
  persist_batch(*log, {{}, make_snapshot(20, 2, "the leader's"), std::nullopt, {make_entry(21, 2)}});
  CHECK_FALSE(log->has_pending_snapshot());
  CHECK_FALSE(has_file(name + ".new"));
  SUBCASE("with no later snapshot") {}
  SUBCASE("followed by a local snapshot") {
    persist_batch(*log, {{}, make_snapshot(21, 2, "again"), std::nullopt, {}});
    log->write_snapshot_step();
  }
  const auto recovered = crash_and_recover();
  REQUIRE(recovered.snapshot);
  CHECK(recovered.snapshot->data == "the leader's");
  CHECK(recovered.entries.size() == 1);
}

TEST_CASE_FIXTURE(local_snapshot_fixture, "local snapshot: an I/O error makes all later writes fail") {
  persist_batch(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  std::size_t steps = 5, operations = 1;
  auto failing_file = name;
  SUBCASE("creating the file") {
    steps = 0;
    failing_file = name + ".new";
  }
  SUBCASE("writing a chunk") {
    steps = 2;
    failing_file = name + ".new";
  }
  SUBCASE("renaming the file") {}
  SUBCASE("writing the log record") {
    operations = 3;
    failing_file = disk::segment_name(segments());
  }
  for (; steps > 0; --steps)
    log->write_snapshot_step();
  disk.fail_at(operations, "No space left on device");
  CHECK_THROWS_WITH_AS(log->write_snapshot_step(), (failing_file + ": No space left on device").c_str(),
                       disk_error);
  CHECK_FALSE(log->has_pending_snapshot());
  CHECK_THROWS_AS(persist_batch(*log, {{}, nullptr, std::nullopt, {make_entry(11, 1)}}), disk_error);
  CHECK(crash_and_recover().entries.size() == 10);
}
