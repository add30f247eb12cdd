// Crash consistency: power fails at a random operation, and any part of the unsynced data survives.

#include "test/actors/log_store/disk/disk_support.hpp"
#include "testkit/cluster/checkers/disk_judge.hpp"

#include <algorithm>

using namespace troupe;
using namespace troupe::test;

namespace {

/// One replica's storage across several restarts.
struct owned_disk {
  explicit owned_disk(std::uint64_t seed) : disk({seed, 1}), random(seed, 2), writes({seed, 3}) {}

  virtual_disk disk;
  random_source random;
  writer writes;
  actors::memory_storage durable;
  std::vector<raft::storage_write> unsynced;

  /// Checks the recovered state against the model, then resets the model to it.
  void judge(const raft::stored_state& found) {
    const auto loss = find_loss(durable, unsynced, found);
    REQUIRE_MESSAGE(loss.empty(), loss);
    unsynced.clear();
    durable = {};
    durable.apply({found.hard_state, found.snapshot, std::nullopt, found.entries, found.commit});
  }

  /// Simulates idle time on the worker thread.
  void write_some_drafts(disk::disk_log& log) {
    for (auto pieces = random.below(4); pieces > 0 && log.has_draft(); --pieces)
      log.write_draft();
  }

  /// Opens the log and writes until the given number of disk operations is reached.
  void live(std::size_t operations) {
    disk.interrupt(operations, nullptr);
    disk::disk_log log(disk, somebody, small_segments);
    if (disk.is_interrupted())
      return;
    judge(log.take_found());
    auto applied = durable;
    while (!disk.is_interrupted()) {
      for (auto together = 1 + random.below(3); together > 0; --together) {
        const auto w = writes.next(applied.load());
        log.apply(w);
        applied.apply(w);
        unsynced.push_back(w);
      }
      log.store(log.take_batch());
      if (disk.is_interrupted())
        return;
      durable = applied;
      unsynced.clear();
      write_some_drafts(log);
    }
  }
};

} // namespace

TEST_CASE("after a power failure the log has all synced writes and a prefix of the unsynced ones") {
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    CAPTURE(seed);
    owned_disk d(seed);
    for (int life = 0; life < 12; ++life) {
      // Sometimes crash early, to cover a crash during recovery.
      d.live(1 + d.random.below(life % 3 == 0 ? 8 : 60));
      d.disk.lose_power();
    }
  }
}

TEST_CASE("after a disk error the log rejects writes and keeps all synced ones") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    owned_disk d(seed);
    d.live(40);
    d.disk.lose_power();
    {
      disk::disk_log log(d.disk, somebody, small_segments);
      d.judge(log.take_found());
      d.disk.fail_at(1 + d.random.below(20), "No space left on device");
      auto applied = d.durable;
      bool failed = false;
      while (!failed) {
        const auto w = d.writes.next(applied.load());
        log.apply(w);
        applied.apply(w);
        d.unsynced.push_back(w);
        try {
          log.store(log.take_batch());
          d.durable = applied;
          d.unsynced.clear();
          d.write_some_drafts(log);
        } catch (const disk::disk_error& error) {
          CHECK(std::string(error.what()).ends_with(": No space left on device"));
          failed = true;
        }
      }
      CHECK_THROWS_AS(log.store(log.take_batch()), disk::disk_error);
    }
    if (seed % 2 == 0) // otherwise only the process crashes
      d.disk.lose_power();
    disk::disk_log again(d.disk, somebody, small_segments);
    d.judge(again.take_found());
  }
}

TEST_CASE("the checker detects data loss on a disk that ignores syncs") {
  int seen = 0;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    owned_disk d(seed);
    d.live(40);
    d.disk.lose_power();
    disk::disk_log log(d.disk, somebody, small_segments);
    d.judge(log.take_found());
    d.disk.lie(true);
    for (int i = 0; i < 5; ++i) {
      const auto w = d.writes.next(d.durable.load());
      log.apply(w);
      log.store(log.take_batch());
      d.durable.apply(w);
    }
    d.disk.lie(false);
    d.disk.lose_power();
    try {
      disk::disk_log again(d.disk, somebody, small_segments);
      seen += find_loss(d.durable, {}, again.take_found()).empty() ? 0 : 1;
    } catch (const disk::disk_error&) {
      ++seen;
    }
  }
  CHECK(seen > 40);
}

TEST_CASE("a bit flip in durable data is never returned as valid data") {
  std::size_t refused = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    owned_disk d(seed);
    d.live(60);
    d.disk.lose_power();
    {
      disk::disk_log log(d.disk, somebody, small_segments);
      d.judge(log.take_found());
      for (int i = 0; i < 3; ++i) {
        const auto w = d.writes.next(d.durable.load());
        log.apply(w);
        log.store(log.take_batch());
        d.durable.apply(w);
      }
    }
    auto names = d.disk.list();
    std::erase_if(names, [&](const auto& n) { return d.disk.read(n).empty(); });
    const auto& victim = d.random.pick(names);
    const auto byte = d.random.below(d.disk.read(victim).size());
    CAPTURE(victim);
    CAPTURE(byte);
    d.disk.flip(victim, byte, static_cast<unsigned>(d.random.below(8)));
    try {
      disk::disk_log again(d.disk, somebody, small_segments);
      // The flip must have hit unused or obsolete bytes.
      const auto loss = find_loss(d.durable, {}, again.take_found());
      CHECK_MESSAGE(loss.empty(), loss);
    } catch (const disk::disk_error&) {
      ++refused;
    }
  }
  CHECK(refused > 150);
}
