// Retained segments and snapshots, and the log that is read from them.

#include "actors/disk/retention.hpp"
#include "server/disk/log_history.hpp"
#include "test/actors/disk/disk_support.hpp"
#include "test/support/temp_directory.hpp"

#include <fstream>

namespace troupe::test::histories {

using namespace std::chrono_literals;

namespace {

/// Every write gets its own segment.
struct history_fixture {
  history_fixture() {
    files.emplace(directory, disk::retention_options{1h});
    log.emplace(*files, test_identity, disk::log_options{.segment_bytes = 200});
  }

  void append(std::uint64_t first, std::uint64_t last, std::uint64_t term, std::uint64_t commit) {
    raft::storage_write write;
    write.hard_state = raft::hard_state{{term}, no_replica};
    write.truncate_after = log_index{first - 1};
    for (auto index = first; index <= last; ++index)
      write.entries.push_back(make_entry(index, term));
    write.commit = {commit};
    persist(*log, write);
  }
  void snapshot(std::uint64_t index, std::uint64_t term) {
    raft::storage_write write;
    write.hard_state = raft::hard_state{{term}, no_replica};
    write.snapshot = make_snapshot(index, term);
    persist(*log, write);
  }
  /// For each span, the index of its snapshot and the terms of its entries.
  std::string read() const {
    disk::log_history history(directory);
    std::string text;
    for (const auto& range : history.spans()) {
      text += "[" + std::to_string(range.base ? range.base->last_index.value : 0) + "]";
      history.read(range.first, range.last,
                   [&](const raft::entry& entry) { text += std::to_string(entry.term.value); });
    }
    return text;
  }
  bool prune(const disk::retention_options& options, std::chrono::seconds later = 0s) const {
    return disk::prune_history(directory, options, std::filesystem::file_time_type::clock::now() + later);
  }
  std::filesystem::path retained(const std::string& name) const {
    return std::filesystem::path(directory) / disk::history_name / name;
  }

  temp_directory home;
  std::string directory = home.path();
  std::optional<disk::retaining_file_system> files;
  std::optional<disk::disk_log> log;
};

} // namespace

TEST_CASE_FIXTURE(history_fixture, "history: compacted entries stay readable, and overwritten ones do not") {
  append(1, 4, 1, 2);
  append(3, 5, 2, 5);
  snapshot(4, 2);
  append(6, 8, 3, 8);
  snapshot(7, 3);
  REQUIRE(std::filesystem::exists(retained(disk::segment_name(2))));
  CHECK(read() == "[0]11222333");
  disk::log_history history(directory);
  const auto& range = history.spans().front();
  CHECK(history.snapshot_before(range, {4}) == nullptr);
  CHECK(history.snapshot_before(range, {7})->last_index.value == 4);
  CHECK(history.snapshot_before(range, {8})->last_index.value == 7);

  SUBCASE("a lost segment may have hidden a truncation") {
    std::filesystem::remove(retained(disk::segment_name(3)));
    CHECK(read() == "[0]11[7]3");
  }
  SUBCASE("a damaged snapshot is passed over") {
    std::filesystem::remove(retained(disk::segment_name(2)));
    CHECK(read() == "[4]2333");
    std::ofstream(retained(disk::snapshot_name({{4}, {2}}))) << "damage";
    CHECK(read() == "[7]3");
  }
}

TEST_CASE_FIXTURE(history_fixture, "history: uncommitted entries that a snapshot replaced are dropped") {
  append(1, 4, 1, 2);
  snapshot(4, 2);
  append(5, 6, 2, 6);
  CHECK(read() == "[0]11[4]22");
}

TEST_CASE_FIXTURE(history_fixture, "history: a reader is not disturbed when the node deletes files") {
  append(1, 4, 1, 4);
  snapshot(4, 1);
  append(5, 6, 1, 6);
  snapshot(5, 1);
  disk::log_history history(directory);
  prune({0s});
  REQUIRE(std::filesystem::is_empty(retained("")));
  int entries = 0;
  history.read({1}, {6}, [&](const raft::entry&) { ++entries; });
  CHECK(entries == 6);
}

TEST_CASE_FIXTURE(history_fixture, "history: files are deleted when they expire, or oldest first for space") {
  for (std::uint64_t last = 3; last <= 9; last += 3) {
    append(last - 2, last, 1, last);
    snapshot(last - 1, 1);
  }
  CHECK_FALSE(prune({1h}, 59min));
  CHECK(read() == "[0]111111111");
  std::uint64_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(retained("")))
    bytes += file.file_size();
  CHECK_FALSE(prune({1h, bytes}));
  CHECK(prune({1h, bytes - 1}));
  CHECK_FALSE(std::filesystem::exists(retained(disk::segment_name(1))));
  CHECK(std::filesystem::exists(retained(disk::snapshot_name({{5}, {1}}))));
  CHECK_FALSE(prune({1h}, 61min));
  CHECK(read() == "[8]1");
}

TEST_CASE_FIXTURE(history_fixture, "history: counts as space, and gives way oldest first") {
  for (std::uint64_t last = 3; last <= 9; last += 3) {
    append(last - 2, last, 1, last);
    snapshot(last - 1, 1);
  }
  std::uint64_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(retained("")))
    bytes += file.file_size();
  CHECK(files->history_bytes() == bytes);
  const auto oldest = retained(disk::segment_name(1));
  std::filesystem::last_write_time(oldest, std::filesystem::last_write_time(oldest) - 1min);
  bytes -= std::filesystem::file_size(oldest);
  CHECK(files->drop_history(1));
  CHECK_FALSE(std::filesystem::exists(oldest));
  CHECK(files->history_bytes() == bytes);
  // No volume has room for three such segments.
  CHECK(prune({.time = 1h, .segment_bytes = std::uint64_t{1} << 60U}));
  CHECK(files->history_bytes() == 0);
  CHECK_FALSE(files->drop_history(1));
}

} // namespace troupe::test::histories
