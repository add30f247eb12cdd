// Crash consistency: power fails at a random operation, and any part of the unsynced data survives.

#include "test/actors/disk/disk_support.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <algorithm>

namespace troupe::test::torn_log_test {

namespace {

/// One replica's storage across several restarts.
struct crash_fixture {
  explicit crash_fixture(std::uint64_t seed) : disk({seed, 1}), rng(seed, 2), writes({seed, 3}) {}

  testkit::virtual_disk disk;
  random_source rng;
  write_generator writes;
  actors::memory_storage durable;
  std::vector<raft::storage_write> unsynced;

  /// Checks the recovered state against the model, then resets the model to it.
  void check_recovered(const raft::stored_state& recovered) {
    const auto found = testkit::read_into_memory(recovered);
    const auto loss = testkit::check_recovered_state(durable, unsynced, found);
    REQUIRE_MESSAGE(loss.empty(), loss);
    unsynced.clear();
    durable = {};
    durable.apply({found.hard_state, found.snapshot, std::nullopt, found.entries, found.commit});
  }

  /// Simulates idle time on the worker thread.
  void remove_some_segments(disk::disk_log& log) {
    for (auto steps = rng.below(4); steps > 0 && log.has_compacted_segment(); --steps)
      log.remove_compacted_segment();
  }

  /// Opens the log and writes until the given number of disk operations is reached.
  void run_until_crash(std::size_t operations) {
    disk.interrupt(operations, nullptr);
    run();
  }

  /// Likewise, but that operation fails, and the process exits.
  void run_until_error(std::size_t operations) {
    disk.fail_at(operations, "Input/output error");
    try {
      run();
    } catch (const disk::disk_error& error) {
      REQUIRE_MESSAGE(disk.has_failed(), std::string(error.what()));
    }
    disk.end_process();
  }

  /// Only opens the log.
  void restart() {
    check_recovered(disk::disk_log(disk, test_identity, small_segments).take_recovered_state());
  }

  void run() {
    auto options = small_segments;
    options.max_recovered_bytes = rng.below(2'000);
    disk::disk_log log(disk, test_identity, options);
    if (disk.is_interrupted())
      return;
    check_recovered(log.take_recovered_state());
    auto applied = durable;
    while (!disk.is_interrupted()) {
      for (auto batch_size = 1 + rng.below(3); batch_size > 0; --batch_size) {
        const auto write = writes.next(applied.load());
        log.apply(write);
        applied.apply(write);
        unsynced.push_back(write);
      }
      log.write_batch(log.take_batch());
      if (disk.is_interrupted())
        return;
      durable = applied;
      unsynced.clear();
      remove_some_segments(log);
    }
  }
};

/// A disk whose files another process has mapped, so that their pages stay in the cache.
struct mapped_disk : testkit::virtual_disk {
  using virtual_disk::virtual_disk;
  void flush_cache() override {}
};

} // namespace

TEST_CASE("after a power failure the log has all synced writes and a prefix of the unsynced ones") {
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    CAPTURE(seed);
    crash_fixture env(seed);
    for (int incarnation = 0; incarnation < 12; ++incarnation) {
      // Sometimes crash early, to cover a crash during recovery.
      env.run_until_crash(1 + env.rng.below(incarnation % 3 == 0 ? 8 : 60));
      env.disk.lose_power();
    }
  }
}

TEST_CASE("after a disk error the log rejects writes and keeps all synced ones") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    crash_fixture env(seed);
    env.run_until_crash(40);
    env.disk.lose_power();
    {
      disk::disk_log log(env.disk, test_identity, small_segments);
      env.check_recovered(log.take_recovered_state());
      env.disk.fail_at(1 + env.rng.below(20), "Input/output error");
      auto applied = env.durable;
      bool failed = false;
      while (!failed) {
        const auto write = env.writes.next(applied.load());
        log.apply(write);
        applied.apply(write);
        env.unsynced.push_back(write);
        try {
          log.write_batch(log.take_batch());
          env.durable = applied;
          env.unsynced.clear();
          env.remove_some_segments(log);
        } catch (const disk::disk_error& error) {
          CHECK(std::string(error.what()).ends_with(": Input/output error"));
          failed = true;
        }
      }
      CHECK_THROWS_AS(log.write_batch(log.take_batch()), disk::disk_error);
    }
    if (seed % 2 == 0) // otherwise only the process crashes
      env.disk.lose_power();
    disk::disk_log reopened(env.disk, test_identity, small_segments);
    env.check_recovered(reopened.take_recovered_state());
  }
}

TEST_CASE("what a restart after a failed sync has recovered or written survives a power failure") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    crash_fixture env(seed);
    for (int incarnation = 0; incarnation < 12; ++incarnation)
      env.run_until_error(1 + env.rng.below(incarnation % 3 == 0 ? 12 : 60)); // also during recovery
    env.disk.lose_power();
    env.restart();
  }
}

TEST_CASE("what a restart on a full disk after a failed sync has recovered survives a power failure") {
  for (std::uint64_t seed = 1; seed <= 600; ++seed) {
    CAPTURE(seed);
    crash_fixture env(seed);
    env.restart();
    env.run_until_error(1 + env.rng.below(60));
    if (seed % 2 == 0)
      env.disk.set_write_budget(0);
    env.disk.set_capacity(0);
    env.restart();
    env.disk.lose_power();
    env.restart();
  }
}

TEST_CASE("a batch whose sync has failed becomes durable at a restart, if the cache cannot drop it") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    mapped_disk files({seed, 1});
    {
      disk::disk_log log(files, test_identity, small_segments);
      files.fail_at(2, "Input/output error");
      const raft::storage_write write{raft::hard_state{{1}, {1}}, nullptr, std::nullopt, {make_entry(1, 1)}};
      REQUIRE_THROWS_AS(persist(log, write), disk::disk_error);
    }
    const auto count_entries = [&] {
      return disk::disk_log(files, test_identity, small_segments).take_recovered_state().entries.size();
    };
    REQUIRE(count_entries() == 1);
    files.lose_power();
    CHECK(count_entries() == 1);
  }
}

TEST_CASE("the checker detects data loss on a disk that ignores syncs") {
  int detected = 0;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    crash_fixture env(seed);
    env.run_until_crash(40);
    env.disk.lose_power();
    disk::disk_log log(env.disk, test_identity, small_segments);
    env.check_recovered(log.take_recovered_state());
    env.disk.ignore_syncs(true);
    for (int i = 0; i < 5; ++i) {
      const auto write = env.writes.next(env.durable.load());
      log.apply(write);
      log.write_batch(log.take_batch());
      env.durable.apply(write);
    }
    env.disk.ignore_syncs(false);
    env.disk.lose_power();
    try {
      disk::disk_log reopened(env.disk, test_identity, small_segments);
      detected +=
          testkit::check_recovered_state(env.durable, {}, reopened.take_recovered_state()).empty() ? 0 : 1;
    } catch (const disk::disk_error&) {
      ++detected;
    }
  }
  CHECK(detected > 40);
}

TEST_CASE("a bit flip in durable data is never returned as valid data") {
  std::size_t rejected = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    crash_fixture env(seed);
    env.run_until_crash(60);
    env.disk.lose_power();
    {
      disk::disk_log log(env.disk, test_identity, small_segments);
      env.check_recovered(log.take_recovered_state());
      for (int i = 0; i < 3; ++i) {
        const auto write = env.writes.next(env.durable.load());
        log.apply(write);
        log.write_batch(log.take_batch());
        env.durable.apply(write);
      }
    }
    auto names = env.disk.list();
    std::erase_if(names, [&](const auto& name) { return env.disk.read(name).empty(); });
    const auto& victim = env.rng.pick(names);
    const auto byte = env.rng.below(env.disk.read(victim).size());
    CAPTURE(victim);
    CAPTURE(byte);
    env.disk.flip_bit(victim, byte, static_cast<unsigned>(env.rng.below(8)));
    try {
      disk::disk_log reopened(env.disk, test_identity, small_segments);
      // The flip must have hit unused or obsolete bytes.
      const auto loss = testkit::check_recovered_state(env.durable, {}, reopened.take_recovered_state());
      CHECK_MESSAGE(loss.empty(), loss);
    } catch (const disk::disk_error&) {
      ++rejected;
    }
  }
  CHECK(rejected > 150);
}

} // namespace troupe::test::torn_log_test
