// A full disk stalls the log and fails local snapshots, but is never fatal and loses nothing.

#include "actors/disk/background_storage.hpp"
#include "test/actors/disk/disk_support.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <future>
#include <semaphore>

namespace troupe::test::full_disks {

using disk::disk_full;
using disk::disk_log;

namespace {

constexpr auto segment_bytes = small_segments.segment_bytes;

raft::storage_write write_of(std::uint64_t index, std::string value = "v") {
  const auto request = encode_request({{"c", "m"}, {"SET", "k", std::move(value)}});
  return {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(index, 1, request)}};
}

std::string incompressible(std::size_t bytes) {
  random_source rng(bytes, 1);
  std::string data(bytes, '\0');
  for (auto& byte : data)
    byte = static_cast<char>(rng.below(256));
  return data;
}

bool fits(disk_log& log, disk::batch& pending) { return !log.try_write_batch(pending).is_full; }

actors::sync_result retry(disk_log& log, disk::batch& pending) {
  pending = log.retry_batch(std::move(pending));
  return log.try_write_batch(pending);
}

/// A disk on which other files take space that the log may reclaim.
struct disk_with_history : testkit::virtual_disk {
  using virtual_disk::virtual_disk;
  std::uint64_t history_bytes() override { return retained; }
  bool drop_history(std::uint64_t bytes) override {
    bytes = std::min(bytes, retained);
    retained -= bytes;
    set_capacity(capacity() + bytes);
    return bytes > 0;
  }
  std::uint64_t retained = 0;
};

struct space_fixture {
  void leave_free(std::uint64_t bytes) { files.set_capacity(files.used_bytes() + bytes); }
  void reopen() { log.emplace(files, test_identity, small_segments); }
  std::size_t temporary_files() {
    return static_cast<std::size_t>(
        std::ranges::count_if(files.list(), [](const auto& name) { return name.ends_with(".new"); }));
  }
  void receive(raft::snapshot_part part) {
    raft::storage_write write;
    write.received_part = std::move(part);
    log->apply(std::move(write));
  }
  /// Returns the batch that did not fit.
  disk::batch fill() {
    for (;; ++entries) {
      log->apply(write_of(entries + 1));
      if (auto pending = log->take_batch(); !fits(*log, pending))
        return pending;
    }
  }
  raft::stored_state after_power_loss() {
    log.reset();
    files.lose_power();
    reopen();
    return testkit::read_into_memory(log->take_recovered_state());
  }

  disk_with_history files{{1, 1}};
  std::optional<disk_log> log{std::in_place, files, test_identity, small_segments};
  std::uint64_t entries = 0; ///< that `fill` has made durable
};

/// Runs random writes until the disk is full. Returns false if they all fit.
bool survives_full_disk(std::uint64_t seed, const std::function<void(space_fixture&)>& limit, bool retries) {
  space_fixture env;
  actors::memory_storage durable;
  std::vector<raft::storage_write> unsynced;
  write_generator generator({seed, 2});
  limit(env);
  bool was_full = false;
  for (int n = 0; n < 8 && unsynced.empty(); ++n) {
    const auto write = generator.next(durable.load());
    env.log->apply(write);
    if (auto pending = env.log->take_batch(); !fits(*env.log, pending)) {
      was_full = true;
      if (!retries) {
        unsynced.push_back(write);
        break;
      }
      REQUIRE_FALSE(fits(*env.log, pending));
      env.files.set_capacity(disk::unlimited_bytes);
      env.files.set_write_budget(disk::unlimited_bytes);
      env.log->write_batch(pending);
    }
    durable.apply(write);
  }
  CHECK(testkit::check_recovered_state(durable, unsynced, env.after_power_loss()) == "");
  return was_full;
}

} // namespace

TEST_CASE("full disk: nothing is lost, wherever the space runs out") {
  for (const bool is_copy_on_write : {false, true})
    for (const bool retries : {false, true})
      for (std::uint64_t bytes = 0; bytes < 1'500; ++bytes) {
        INFO("copy on write: ", is_copy_on_write, ", retries: ", retries, ", bytes: ", bytes);
        const auto limit = [&](space_fixture& env) {
          is_copy_on_write ? env.files.set_write_budget(bytes) : env.leave_free(bytes);
        };
        const bool was_full = survives_full_disk(1 + bytes % 3, limit, retries);
        CHECK((was_full || bytes > 100));
      }
}

TEST_CASE("full disk: a torn marker does not damage a segment that is no longer the last") {
  space_fixture measured;
  const auto start = disk::recover(measured.files, no_replica).segments.back().bytes;
  persist(*measured.log, write_of(1));
  const auto bytes = disk::recover(measured.files, no_replica).segments.back().bytes - start;
  for (std::size_t missing = 1; missing <= disk::batch_record_bytes; ++missing) {
    space_fixture env;
    env.files.set_write_budget(bytes - missing);
    persist(*env.log, write_of(1));
    env.files.set_write_budget(disk::unlimited_bytes);
    persist(*env.log, write_of(2, std::string(segment_bytes, 'v')));
    CHECK(env.after_power_loss().entries.size() == 2);
  }
}

TEST_CASE("full disk: a received snapshot continues where it stalled") {
  const auto data = incompressible(120);
  for (std::uint64_t bytes = 0; bytes < data.size() + 50; ++bytes) {
    CAPTURE(bytes);
    space_fixture env;
    for (std::uint64_t offset = 0; offset < data.size(); offset += 40) {
      auto write = write_of(1 + offset / 40);
      write.received_part = raft::snapshot_part{{9}, offset, data.substr(offset, 40), offset == 80};
      env.log->apply(write);
    }
    auto pending = env.log->take_batch();
    env.leave_free(bytes);
    REQUIRE_FALSE(fits(*env.log, pending));
    env.leave_free(10'000);
    const auto received = env.log->write_batch(pending);
    REQUIRE(received.data);
    CHECK(received.data->read() == data);
    CHECK(env.after_power_loss().entries.size() == 3);
  }
}

TEST_CASE_FIXTURE(space_fixture, "full disk: a newer snapshot replaces a received one that does not fit") {
  leave_free(500);
  receive({{8}, 0, incompressible(1'000), false});
  auto pending = log->take_batch();
  REQUIRE_FALSE(fits(*log, pending));
  receive({{8}, 1'000, incompressible(1'000), false});
  const auto stalled = retry(*log, pending);
  REQUIRE(stalled.is_full);
  CHECK_FALSE(stalled.has_stored_parts);
  receive({{9}, 0, "small", true});
  const auto result = retry(*log, pending);
  REQUIRE_FALSE(result.is_full);
  REQUIRE(result.staged.data);
  CHECK(result.staged.data->read() == "small");
}

TEST_CASE_FIXTURE(space_fixture, "full disk: the room to catch up is kept until it is needed") {
  leave_free(5 * segment_bytes);
  log->keep_catch_up_room(true);
  auto pending = fill();
  CHECK(files.free_bytes() >= 2 * segment_bytes);
  SUBCASE("by the cluster") { log->keep_catch_up_room(false); }
  SUBCASE("for a snapshot") {
    receive({{99}, 0, incompressible(segment_bytes), true});
    auto snapshot = *make_snapshot(99, 1);
    snapshot.data = retry(*log, pending).staged.data;
    REQUIRE(snapshot.data);
    log->apply({{}, std::make_shared<raft::snapshot>(snapshot), std::nullopt, {}});
  }
  CHECK_FALSE(retry(*log, pending).is_full);
}

TEST_CASE_FIXTURE(space_fixture, "full disk: a snapshot does not wait for the entries that it replaces") {
  persist(*log, write_of(1));
  leave_free(2 * segment_bytes);
  log->apply(write_of(2, std::string(5 * segment_bytes, 'v')));
  auto pending = log->take_batch();
  REQUIRE_FALSE(fits(*log, pending));
  log->apply(write_of(3));
  raft::storage_write compaction{{}, make_snapshot(2, 1), std::nullopt, {}};
  SUBCASE("and keeps the later ones") {
    log->apply(compaction);
    REQUIRE_FALSE(retry(*log, pending).is_full);
    const auto state = after_power_loss();
    CHECK(state.snapshot_index() == log_index{2});
    CHECK(state.entries.size() == 1);
  }
  SUBCASE("unless Raft keeps them for a follower") {
    compaction.keep_after = log_index{1};
    compaction.hard_state = raft::hard_state{{2}, {1}};
    log->apply(compaction);
    const auto result = retry(*log, pending);
    CHECK(result.is_full);
    CHECK(result.has_stored_parts); // the new term must not hold up a transfer
    leave_free(10 * segment_bytes);
    REQUIRE_FALSE(retry(*log, pending).is_full);
    CHECK(after_power_loss().hard_state == compaction.hard_state);
  }
  SUBCASE("unless they fit by now, so that a recovery can go back to them") {
    leave_free(10 * segment_bytes);
    log->apply(compaction);
    REQUIRE_FALSE(retry(*log, pending).is_full);
    CHECK(files.used_bytes() > 5 * segment_bytes);
  }
}

TEST_CASE("full disk: random writes that join a stalled batch are recovered") {
  int overtaken = 0;
  for (std::uint64_t seed = 1; seed <= 3'000; ++seed) {
    CAPTURE(seed);
    space_fixture env;
    random_source rng(seed, 3);
    write_generator generator({seed, 2});
    actors::memory_storage durable, logical;
    std::vector<raft::storage_write> unsynced;
    std::optional<disk::batch> stalled;
    for (auto steps = 5 + rng.below(30); steps > 0; --steps) {
      unsynced.push_back(generator.next(logical.load()));
      if (rng.below(4) == 0)
        unsynced.back().keep_after = logical.load().snapshot_index();
      logical.apply(unsynced.back());
      env.log->apply(unsynced.back());
      const auto room = rng.below(6) == 0 ? 100 * segment_bytes : rng.below(segment_bytes);
      seed % 4 == 0 ? env.files.set_write_budget(room) : env.leave_free(room);
      auto pending = stalled ? env.log->retry_batch(*std::exchange(stalled, {})) : env.log->take_batch();
      const bool had_snapshot = !pending.snapshots.empty();
      if (fits(*env.log, pending) && fits(*env.log, pending = env.log->take_batch())) {
        durable = logical;
        unsynced.clear();
      } else {
        overtaken += had_snapshot && pending.snapshots.empty() ? 1 : 0;
        stalled = std::move(pending);
      }
      while (env.log->has_compacted_segment())
        env.log->remove_compacted_segment();
    }
    REQUIRE(testkit::check_recovered_state(durable, unsynced, env.after_power_loss(), true) == "");
  }
  CHECK(overtaken > 0);
}

TEST_CASE_FIXTURE(space_fixture, "full disk: the log uses nearly all space, and leaves no temporary file") {
  leave_free(5 * segment_bytes);
  fill();
  CHECK(files.free_bytes() < segment_bytes / 2);
  CHECK(temporary_files() == 0);
}

TEST_CASE_FIXTURE(space_fixture, "full disk: the log opens, and continues in its last segment") {
  persist(*log, write_of(1));
  leave_free(0);
  CHECK(after_power_loss().entries.size() == 1);
  CHECK(log->warnings().back().ends_with("the log continues in log-0000000000000001"));
  persist(*log, write_of(2));
  log->mark_clean_shutdown();
  CHECK(after_power_loss().entries.size() == 2);
}

TEST_CASE_FIXTURE(space_fixture, "full disk: removing compacted segments ends a stall") {
  leave_free(5 * segment_bytes);
  for (; entries < 10; ++entries)
    persist(*log, write_of(entries + 1));
  persist_batch(*log, {{}, make_snapshot(entries, 1), std::nullopt, {}});
  auto pending = fill();
  REQUIRE(log->has_compacted_segment());
  log->remove_compacted_segment();
  CHECK(fits(*log, pending));
}

TEST_CASE_FIXTURE(space_fixture, "full disk: a local snapshot that does not fit is deleted") {
  SUBCASE("at all") { leave_free(300); }
  SUBCASE("with a segment to spare") {
    persist(*log, write_of(++entries, std::string(segment_bytes, 'v'))); // leaves none of its segment unused
    leave_free(segment_bytes + 300);
  }
  log->stage_snapshot({{1}, 0, incompressible(100), false});
  CHECK_THROWS_AS(log->stage_snapshot({{1}, 100, incompressible(300), true}), disk_full);
  CHECK(temporary_files() == 0);
  CHECK_THROWS_AS(log->stage_snapshot({{1}, 400, "", true}), disk_full);
  persist(*log, write_of(entries + 1));
  CHECK(log->stage_snapshot({{1}, 0, "tiny", true}).data);
}

TEST_CASE_FIXTURE(space_fixture, "full disk: abandoned and superseded local snapshots release their space") {
  log->stage_snapshot({{1}, 0, "never published", true});
  log->stage_snapshot({{2}, 0, "unfinished", false});
  CHECK(temporary_files() == 1);
  log->stage_snapshot({{2}, 0, "", false});
  CHECK(temporary_files() == 0);
}

TEST_CASE_FIXTURE(space_fixture, "full disk: history gives way, but only as far as needed") {
  leave_free(0);
  files.retained = 10 * segment_bytes;
  CHECK(log->space().available > files.retained);
  SUBCASE("to a segment") { persist(*log, write_of(1, std::string(segment_bytes, 'v'))); }
  SUBCASE("to a snapshot") { CHECK(log->stage_snapshot({{1}, 0, incompressible(1'000), true}).data); }
  CHECK(files.retained > 5 * segment_bytes);
}

TEST_CASE_FIXTURE(space_fixture, "disk space: counts what the log will release, and is 0 during a stall") {
  CHECK(log->space().available == disk::unlimited_bytes);
  leave_free(10 * segment_bytes);
  for (; entries < 10; ++entries)
    persist(*log, write_of(entries + 1));
  const auto before = log->space().available;
  CHECK(before > files.free_bytes());
  log->stage_snapshot({{10}, 0, incompressible(100), false});
  CHECK(log->space().available == before);
  auto snapshot = *make_snapshot(10, 1);
  snapshot.data = log->stage_snapshot({{10}, 100, incompressible(100), true}).data;
  CHECK(log->space().available == before);
  persist_batch(*log, {{}, std::make_shared<raft::snapshot>(snapshot), std::nullopt, {}});
  const auto compacted = log->space().available;
  REQUIRE(log->has_compacted_segment());
  CHECK(log->space().snapshot == log_index{});
  while (log->has_compacted_segment())
    log->remove_compacted_segment();
  CHECK(log->space().available == compacted);
  CHECK(log->space().snapshot == log_index{10});
  CHECK(log->space().capacity <= files.capacity());
  CHECK(log->space().capacity > files.capacity() - 200); // the identity file, and the snapshot's trailer
  auto pending = fill();
  CHECK(log->space().available == 0);
  leave_free(10 * segment_bytes);
  log->write_batch(pending);
  CHECK(log->space().available > 9 * segment_bytes);
}

TEST_CASE_FIXTURE(space_fixture, "background storage: retries a stalled batch before later writes") {
  using enum disk::background_storage::sync_mode;
  auto mode = worker;
  SUBCASE("on the worker") {}
  SUBCASE("inline") { mode = adaptive; }
  leave_free(0);
  {
    std::counting_semaphore<> done{0};
    std::optional<actors::sync_result> result;
    disk::background_storage storage(
        *log, [&] { done.release(); }, mode);
    const auto sync = [&] {
      storage.sync([&](const auto& outcome) { result = outcome; });
      storage.run_quick_sync([](const auto& call) { call(); });
      if (!result) {
        done.acquire();
        storage.deliver_result();
      }
      return std::exchange(result, std::nullopt).value();
    };
    storage.apply(write_of(1, std::string(segment_bytes, 'v')));
    CHECK(sync().is_full);
    CHECK(storage.space().available == 0);
    storage.apply(write_of(2, std::string(10 * segment_bytes, 'v')));
    leave_free(2 * segment_bytes);
    CHECK(sync().error.empty());
    storage.sync([](const auto&) {});
    CHECK(storage.stop().has_value());
  }
  CHECK(after_power_loss().entries.size() == 1);
}

TEST_CASE_FIXTURE(space_fixture, "background storage: stages the next snapshot after one that did not fit") {
  leave_free(100);
  disk::background_storage storage(*log, [] {});
  const auto stage = [&](raft::snapshot_part part) {
    const auto result = std::make_shared<std::promise<actors::sync_result>>();
    auto future = result->get_future();
    storage.stage_snapshot(std::move(part), [result](const auto& outcome) { result->set_value(outcome); });
    return future.get();
  };
  const auto failed = stage({{7}, 0, incompressible(200), false});
  CHECK(failed.is_full);
  CHECK(failed.staged.last_index == log_index{7});
  CHECK(stage({{8}, 0, "tiny", true}).staged.data);
}

TEST_CASE_FIXTURE(space_fixture, "disk log: batch records inside a torn value are not taken for real ones") {
  const auto name = disk::segment_name(1);
  const auto placeholder = std::string(4 * disk::batch_record_bytes, 'p');
  space_fixture rehearsal;
  persist(*rehearsal.log, write_of(1));
  persist(*rehearsal.log, write_of(2, placeholder));
  const auto offset = rehearsal.files.read(name).find(placeholder);
  REQUIRE(offset != std::string::npos);
  std::string forged;
  for (const std::uint64_t key : {0U, 1U, 2U, 3U})
    disk::write_record(disk::batch_record{key, offset + forged.size()}, forged);
  persist(*log, write_of(1));
  persist(*log, write_of(2, forged));
  REQUIRE(files.read(name).find(forged) == offset);
  const auto tear = offset + forged.size() - disk::batch_record_bytes;
  files.sync(name);
  files.overwrite(name, tear, std::string(segment_bytes - tear, '\0'));
  CHECK(after_power_loss().entries.size() == 1);
}

} // namespace troupe::test::full_disks
