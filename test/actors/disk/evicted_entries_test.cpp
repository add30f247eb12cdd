// Reading entries back from the segments, while the log is open and after a recovery that evicts them.

#include "test/actors/disk/disk_support.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <map>

namespace troupe::test::evicted_entries_test {

namespace {

std::string record_bytes(const raft::entry_ptr& entry) {
  std::string bytes;
  disk::write_record(disk::entry_record{entry}, bytes);
  return bytes;
}

/// Applies random writes to the log and to a model.
class eviction_model : disk_fixture {
 public:
  explicit eviction_model(std::uint64_t seed) : rng_(seed, 1), writes_({seed, 2}) { restart(); }

  void write_batch() {
    for (auto count = 1 + rng_.below(3); count > 0; --count)
      apply(next_write());
    log_->write_batch(log_->take_batch());
    while (log_->has_compacted_segment() && rng_.below(4) != 0)
      log_->remove_compacted_segment();
    check_readable();
  }

  /// Returns the number of evicted entries.
  std::size_t restart() {
    const disk::log_options options{rng_.below(2) == 0 ? 600U : 6'000U, 50, rng_.below(2'000)};
    const auto recovered = log_.emplace(disk, test_identity, options).take_recovered_state();
    source_ = recovered.source;
    const auto loss = testkit::check_recovered_state(model_, {}, testkit::read_into_memory(recovered));
    REQUIRE_MESSAGE(loss.empty(), loss);
    check_outline(recovered);
    readable_.erase(readable_.begin(), readable_.upper_bound(recovered.snapshot_index()));
    check_readable();
    return readable_.size() - recovered.entries.size();
  }

 private:
  /// Snapshots are rare, so that the log grows.
  raft::storage_write next_write() {
    auto write = writes_.next(model_.load());
    while (write.snapshot && rng_.below(10) != 0)
      write = writes_.next(model_.load());
    return write;
  }

  void apply(raft::storage_write write) {
    if (write.snapshot && model_.contains(write.snapshot->last_index, write.snapshot->last_term)) {
      const auto base = readable_.begin()->first - 1;
      write.keep_after = base + rng_.below(write.snapshot->last_index - base + 1);
      readable_.erase(readable_.begin(), readable_.upper_bound(*write.keep_after));
    } else if (write.snapshot) {
      readable_.clear();
    }
    if (write.truncate_after)
      readable_.erase(readable_.upper_bound(*write.truncate_after), readable_.end());
    for (const auto& entry : write.entries)
      readable_[entry->index] = entry;
    log_->apply(write);
    model_.apply(write);
  }

  void check_readable() {
    for (const auto& [index, entry] : readable_)
      REQUIRE(record_bytes(source_->read_entries(index).at(0)) == record_bytes(entry));
  }

  void check_outline(const raft::stored_state& recovered) {
    const auto terms = recovered.terms();
    for (const auto& entry : model_.load().entries) {
      REQUIRE(terms.term_at(entry->index) == entry->term);
      if (entry->index >= recovered.entries.front()->index)
        continue;
      REQUIRE(entry->index <= recovered.commit);
      if (std::holds_alternative<raft::configuration>(entry->payload))
        REQUIRE(std::ranges::count(recovered.evicted_outline, record_bytes(entry), record_bytes) == 1);
    }
  }

  random_source rng_;
  write_generator writes_;
  std::optional<disk::disk_log> log_;
  std::shared_ptr<const raft::entry_source> source_;
  actors::memory_storage model_;
  std::map<log_index, raft::entry_ptr> readable_; ///< the log, and the entries kept before the snapshot
};

/// A log with 100 committed entries.
struct long_log_fixture : disk_fixture {
  long_log_fixture() {
    for (std::uint64_t index = 1; index <= 100; ++index)
      persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(index, 1)}, {index}});
  }

  disk::disk_log log{disk, test_identity, small_segments};
  std::shared_ptr<const raft::entry_source> source = log.take_recovered_state().source;
};

} // namespace

TEST_CASE("evicted entries: match a model across truncations, snapshots and restarts") {
  std::size_t evicted = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    eviction_model model(seed);
    for (int batch = 1; batch <= 40; ++batch) {
      model.write_batch();
      evicted += batch % 8 == 0 ? model.restart() : 0;
    }
  }
  CHECK(evicted > 500);
}

TEST_CASE_FIXTURE(long_log_fixture, "evicted entries: recovery caches no more than its limit") {
  const auto limit = 10 * raft::memory_bytes(*make_entry(1, 1));
  const auto recovered = disk::recover(disk, test_identity.self, limit).state;
  CHECK(recovered.entries.size() == 10);
  CHECK(recovered.evicted_outline.size() == 1);
}

TEST_CASE_FIXTURE(long_log_fixture, "evicted entries: segments after keep_after survive a snapshot") {
  const auto before = segments();
  persist(log, {{}, make_snapshot(90, 1), std::nullopt, {}, {}, log_index{40}});
  CHECK(segments() < before);
  CHECK(segments() > before / 2);
  for (std::uint64_t index = 41; index <= 100; ++index)
    CHECK(source->read_entries({index}).at(0)->index == log_index{index});
  disk::disk_log reopened(disk, test_identity, small_segments); // no follower's position is known any more
  CHECK(segments() < before / 2);
}

TEST_CASE_FIXTURE(long_log_fixture, "evicted entries: a damaged record is reported, not returned") {
  const auto name = disk::segment_name(1);
  disk.flip_bit(name, disk.read(name).find(record_bytes(make_entry(2, 1))) + 12, 0);
  CHECK_THROWS_WITH_AS(source->read_entries({2}), doctest::Contains((name + ": at byte ").c_str()),
                       disk::log_damaged);
}

TEST_CASE("evicted entries: one read returns a bounded part of a large segment") {
  disk_fixture env;
  disk::disk_log log(env.disk, test_identity, {.segment_bytes = 1 << 20});
  const auto source = log.take_recovered_state().source;
  for (std::uint64_t index = 1; index <= 50; ++index)
    log.apply(
        {{}, nullptr, std::nullopt, {make_entry(index, 1, raft::entry_data(std::string(10'000, 'v')))}});
  log.write_batch(log.take_batch());
  for (std::uint64_t index = 1; index <= 50; ++index) {
    const auto entries = source->read_entries({index});
    CHECK(entries.at(0)->index == log_index{index});
    CHECK(entries.size() <= 6);
  }
}

} // namespace troupe::test::evicted_entries_test
