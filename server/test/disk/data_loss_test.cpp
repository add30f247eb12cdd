// The clean-shutdown marker, setting a log aside, and forced recovery.

#include "server/disk/rejoin.hpp"
#include "server/disk/salvage.hpp"
#include "test/actors/disk/disk_support.hpp"

namespace troupe::test::disk_data_loss_test {

namespace {

void append_entries(disk::disk_log& log, std::uint64_t first, std::uint64_t last) {
  for (auto index = first; index <= last; ++index) {
    raft::storage_write write;
    write.hard_state = raft::hard_state{{1}, no_replica};
    write.entries = {make_entry(index, 1)};
    persist(log, write);
  }
}

void write_and_shut_down(testkit::virtual_disk& files, std::uint64_t entries) {
  disk::disk_log log(files, test_identity, small_segments);
  append_entries(log, 1, entries);
  log.mark_clean_shutdown();
}

/// Zeroes the last segment from `bytes` before the end of its last batch.
void zero_tail(testkit::virtual_disk& files, std::size_t bytes) {
  const auto last = disk::recover(files, test_identity.self).segments.back();
  files.write(disk::segment_name(last.number), last.last_batch_offset - bytes,
              std::string(bytes + disk::batch_record_bytes, '\0'));
}

} // namespace

TEST_CASE("data loss: a zeroed tail of any length is detected after a clean shutdown") {
  for (std::size_t bytes = 1; bytes < 200; ++bytes) {
    CAPTURE(bytes);
    testkit::virtual_disk files({1, 1});
    write_and_shut_down(files, 3);
    zero_tail(files, bytes);
    CHECK_THROWS_AS(disk::recover(files, test_identity.self), disk::log_damaged);
  }
}

TEST_CASE("data loss: a torn tail after a crash is accepted despite an earlier clean shutdown") {
  testkit::virtual_disk files({1, 1});
  write_and_shut_down(files, 3);
  files.lose_power();
  disk::disk_log log(files, test_identity, small_segments);
  append_entries(log, 4, 5);
  zero_tail(files, 10);
  CHECK(disk::recover(files, test_identity.self).state.entries.size() == 4);
}

TEST_CASE("data loss: a rejoin that is interrupted at any step keeps the old files and can be resumed") {
  constexpr replica_id new_id{9};
  const auto resume = [&](testkit::virtual_disk& files) {
    if (auto marker = disk::read_metadata<disk::rejoin_marker>(files)) {
      marker->new_id = new_id;
      disk::complete_rejoin(files, *marker, small_segments);
    }
  };
  bool was_interrupted = true;
  for (std::size_t step = 1; was_interrupted; ++step)
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
      CAPTURE(step);
      CAPTURE(seed);
      testkit::virtual_disk files({seed, step});
      write_and_shut_down(files, 12);
      files.lose_power();
      std::map<std::string, std::string> old_files;
      for (const auto& name : files.list())
        old_files["damaged-0001/" + name] = files.read(name);
      disk::write_metadata(files, disk::rejoin_marker{test_identity, "evidence"});
      files.fail_at(step, "power failure");
      try {
        resume(files);
        was_interrupted = false;
      } catch (const disk::disk_error&) {
        was_interrupted = true;
      }
      files.lose_power();
      files.clear_faults();
      resume(files);
      CHECK(disk::read_identity(files).self == new_id);
      CHECK(disk::recover_existing(files, new_id).is_unused());
      for (const auto& old : old_files)
        CHECK(files.read(old.first) == old.second);
    }
}

TEST_CASE("data loss: salvage reads an intact log as recovery does") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    testkit::virtual_disk files({seed, 1});
    disk::disk_log log(files, test_identity, small_segments);
    write_generator writes({seed, 2});
    for (int count = 0; count < 30; ++count)
      persist(log, writes.next(disk::recover(files, test_identity.self).state));
    const auto expected = disk::recover(files, test_identity.self).state.entries;
    const auto salvaged = disk::salvage(files).entries;
    CHECK(std::equal(expected.begin(), expected.end(), salvaged.begin(), salvaged.end(),
                     [](const auto& left, const auto& right) {
                       return left->index == right->index && left->term == right->term;
                     }));
  }
}

TEST_CASE("data loss: salvage stops at the first missing entry") {
  testkit::virtual_disk files({1, 1});
  write_and_shut_down(files, 20);
  const auto in_first_segment = disk::recover(files, test_identity.self).segments.front().entries;
  files.write(disk::segment_name(2), 0, std::string(disk::segment_header_bytes + 10, 'x'));
  CHECK(disk::salvage(files).entries.size() == 20);
  files.remove(disk::segment_name(2));
  CHECK(disk::salvage(files).entries.size() == in_first_segment);
  files.remove(disk::segment_name(1));
  CHECK_THROWS_WITH(disk::salvage(files), doctest::Contains("nothing can be recovered"));
}

TEST_CASE("salvage: batch records inside a torn value are not taken for real ones") {
  const auto name = disk::segment_name(1);
  const auto write_value = [&](testkit::virtual_disk& files, const std::string& value) {
    disk::disk_log log(files, test_identity, {.segment_bytes = 4 << 10});
    append_entries(log, 1, 1);
    raft::storage_write write;
    write.entries = {make_entry(2, 1, raft::entry_data(value))};
    persist(log, write);
    return files.read(name).find(value);
  };
  testkit::virtual_disk rehearsal({1, 1}), files({1, 1});
  const auto offset = write_value(rehearsal, std::string(4 * disk::batch_record_bytes, 'p'));
  REQUIRE(offset != std::string::npos);
  std::string forged;
  for (const std::uint64_t key : {0U, 1U, 2U, 3U})
    disk::write_record(disk::batch_record{key, offset + forged.size()}, forged);
  REQUIRE(write_value(files, forged) == offset);
  const auto tear = offset + forged.size() - disk::batch_record_bytes;
  files.sync(name);
  files.overwrite(name, tear, std::string(files.read(name).size() - tear, '\0'));
  CHECK(disk::salvage(files).entries.size() == 1);
}

} // namespace troupe::test::disk_data_loss_test
