// Local snapshots are written in the background, and log appends take priority.

#include "test/actors/log_store/disk/disk_support.hpp"
#include "testkit/cluster/checkers/disk_judge.hpp"

#include <fmt/format.h>

using namespace troupe;
using namespace troupe::test;
using disk::disk_error;
using disk::disk_log;

namespace {

/// A log with entries 1 to 10, and snapshot data that takes four chunks.
struct own_snapshot : fresh_disk {
  std::optional<disk_log> log;
  const std::string state = std::string(180, 's');
  const std::string name = disk::snapshot_name({{6}, {1}});

  own_snapshot() {
    log.emplace(disk, somebody, small_segments);
    store(*log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 10; ++i)
      store(*log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  }
  bool has_file(const std::string& file) {
    const auto names = disk.list();
    return std::find(names.begin(), names.end(), file) != names.end();
  }
  /// Simulates a power failure and returns the recovered state.
  raft::stored_state start_again() {
    log.reset();
    disk.lose_power();
    log.emplace(disk, somebody, small_segments);
    return log->take_found();
  }
};

} // namespace

TEST_CASE_FIXTURE(own_snapshot, "local snapshot: appends do not wait for a snapshot in progress") {
  const auto before = disk.operations();
  store_at_once(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {make_entry(11, 1)}});
  CHECK(disk.operations() == before + 3); // write, sync and marker, as without a snapshot
  CHECK(log->has_draft());
  log->write_draft();
  log->write_draft();
  CHECK(has_file(name + ".new"));
  const auto in_the_middle = disk.operations();
  store_at_once(*log, {{}, nullptr, std::nullopt, {make_entry(12, 1)}});
  CHECK(disk.operations() == in_the_middle + 3);
  SUBCASE("crash before the snapshot completes") {
    const auto found = start_again();
    CHECK(found.snapshot == nullptr);
    CHECK(found.entries.size() == 12);
    CHECK_FALSE(has_file(name + ".new"));
  }
  SUBCASE("crash after the snapshot completes") {
    write_drafts(*log);
    const auto found = start_again();
    REQUIRE(found.snapshot);
    CHECK(found.snapshot->data == state);
    CHECK(found.entries.size() == 6);
  }
}

TEST_CASE_FIXTURE(own_snapshot, "local snapshot: each step writes at most one chunk") {
  store_at_once(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  std::size_t steps = 0;
  for (std::size_t written = log->bytes_written(); log->has_draft(); written = log->bytes_written()) {
    log->write_draft();
    CHECK(log->bytes_written() - written <= small_segments.snapshot_piece_bytes + 100); // plus the header
    ++steps;
  }
  CHECK(steps == 1 + 4 + 1);
}

TEST_CASE_FIXTURE(own_snapshot, "local snapshot: a power failure at any step loses no data") {
  bool begins_behind_it = false;
  std::size_t operations = 1;
  for (; !begins_behind_it && operations < 100; ++operations) {
    CAPTURE(operations);
    own_snapshot d;
    actors::memory_storage model;
    model.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 11; ++i)
      model.apply({{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    store_at_once(*d.log, {{}, make_snapshot(10, 1, state), std::nullopt, {make_entry(11, 1)}});
    d.disk.interrupt(operations, nullptr);
    while (d.log->has_draft() && !d.disk.is_interrupted())
      d.log->write_draft();
    begins_behind_it = !d.disk.is_interrupted();
    const auto found = d.start_again();
    if (found.snapshot) {
      REQUIRE(found.snapshot);
      CHECK(found.snapshot->data == state);
      model.apply({{}, found.snapshot, std::nullopt, {}});
    }
    CHECK((found.snapshot || !begins_behind_it));
    const auto loss = find_loss(model, {}, found);
    CHECK_MESSAGE(loss.empty(), loss);
    CHECK(d.disk.list().size() == 2 + (found.snapshot ? 1 : 0) + d.segments() - 1);
  }
  CHECK(operations > 15);
}

TEST_CASE_FIXTURE(own_snapshot,
                  "local snapshot: new segments refer to the previous snapshot until it is durable") {
  store(*log, {{}, make_snapshot(2, 1, "older"), std::nullopt, {}});
  store_at_once(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  log->write_draft();
  log->write_draft();
  const auto before = segments();
  for (std::uint64_t i = 11; segments() < before + 2; ++i)
    store_at_once(*log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  const auto found = start_again();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data == "older");
  CHECK(found.entries.front()->index == log_index{3});
}

TEST_CASE_FIXTURE(own_snapshot, "local snapshot: only the newest queued snapshot is written next") {
  store_at_once(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  log->write_draft();
  log->write_draft();
  store_at_once(*log, {{}, make_snapshot(7, 1, "newer"), std::nullopt, {}});
  store_at_once(*log, {{}, make_snapshot(8, 1, "newest"), std::nullopt, {}});
  while (has_file(name + ".new"))
    log->write_draft();
  CHECK(has_file(name));
  CHECK(log->has_draft());
  write_drafts(*log);
  CHECK_FALSE(has_file(name));
  CHECK_FALSE(has_file(disk::snapshot_name({{7}, {1}})));
  const auto found = start_again();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data == "newest");
  CHECK(found.entries.size() == 2);
}

TEST_CASE_FIXTURE(own_snapshot,
                  "local snapshot: an installed snapshot cancels it and is durable immediately") {
  store_at_once(*log, {raft::hard_state{{2}, {0}}, make_snapshot(6, 1, state), std::nullopt, {}});
  SUBCASE("before it starts") {}
  SUBCASE("while it is being written") {
    log->write_draft();
    log->write_draft();
  }
  SUBCASE("while another is queued") {
    log->write_draft();
    store_at_once(*log, {{}, make_snapshot(7, 1, "newer"), std::nullopt, {}});
  }
  SUBCASE("in the same batch as another") {
    log->apply({{}, make_snapshot(7, 1, "newer"), std::nullopt, {}});
  }
  store_at_once(*log, {{}, make_snapshot(20, 2, "the leader's"), std::nullopt, {make_entry(21, 2)}});
  CHECK_FALSE(log->has_draft());
  CHECK_FALSE(has_file(name + ".new"));
  SUBCASE("with no later snapshot") {}
  SUBCASE("followed by a local snapshot") {
    store_at_once(*log, {{}, make_snapshot(21, 2, "again"), std::nullopt, {}});
    log->write_draft();
  }
  const auto found = start_again();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data == "the leader's");
  CHECK(found.entries.size() == 1);
}

TEST_CASE_FIXTURE(own_snapshot, "local snapshot: an I/O error makes all later writes fail") {
  store_at_once(*log, {{}, make_snapshot(6, 1, state), std::nullopt, {}});
  std::size_t steps = 5, operations = 1;
  auto where = name;
  SUBCASE("creating the file") {
    steps = 0;
    where = name + ".new";
  }
  SUBCASE("writing a chunk") {
    steps = 2;
    where = name + ".new";
  }
  SUBCASE("renaming the file") {}
  SUBCASE("writing the log record") {
    operations = 3;
    where = disk::segment_name(segments());
  }
  for (; steps > 0; --steps)
    log->write_draft();
  disk.fail_at(operations, "No space left on device");
  CHECK_THROWS_WITH_AS(log->write_draft(), (where + ": No space left on device").c_str(), disk_error);
  CHECK_FALSE(log->has_draft());
  CHECK_THROWS_AS(store_at_once(*log, {{}, nullptr, std::nullopt, {make_entry(11, 1)}}), disk_error);
  CHECK(start_again().entries.size() == 10);
}
