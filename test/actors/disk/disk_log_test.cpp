// The write-ahead log: identity checks, recovery, compaction and corruption detection.

#include "test/actors/disk/disk_support.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::test::disk_log_test {

using disk::disk_log;

TEST_CASE("disk log: starts empty and recovers all writes after a restart") {
  disk_fixture env;
  actors::memory_storage model;
  write_generator writes({7, 1});
  {
    disk_log log(env.disk, test_identity, small_segments);
    CHECK(testkit::check_recovered_state({}, {}, log.take_recovered_state()).empty());
    for (int i = 0; i < 200; ++i) {
      const auto write = writes.next(model.load());
      persist(log, write);
      model.apply(write);
    }
  }
  disk_log reopened(env.disk, test_identity, small_segments);
  CHECK(reopened.warnings().empty());
  const auto found = reopened.take_recovered_state();
  const auto loss = testkit::check_recovered_state(model, {}, found);
  CHECK_MESSAGE(loss.empty(), loss);
}

TEST_CASE("disk log: many starts without a snapshot do not add a segment each") {
  disk_fixture env;
  for (std::uint64_t start = 1; start <= 100; ++start) {
    disk_log log(env.disk, test_identity, {.segment_bytes = 64 << 10});
    CHECK(log.warnings().empty());
    REQUIRE(log.take_recovered_state().entries.size() == start - 1);
    persist(log, {raft::hard_state{{start}, {0}}, nullptr, std::nullopt, {make_entry(start, start)}});
    if (start % 2 == 0)
      log.mark_clean_shutdown();
  }
  CHECK(env.segments() < 20);
}

TEST_CASE("disk log: a batch takes one write and one sync") {
  disk_fixture env;
  disk_log log(env.disk, test_identity);
  const auto before = env.disk.operations();
  for (std::uint64_t i = 1; i <= 100; ++i)
    log.apply({raft::hard_state{{i}, {0}}, nullptr, std::nullopt, {make_entry(i, i)}});
  CHECK(env.disk.operations() == before);
  log.write_batch(log.take_batch());
  CHECK(env.disk.operations() == before + 3); // the third is the unsynced durability marker
  CHECK_FALSE(log.has_batch());
}

TEST_CASE("disk log: recovers the commit index of the last batch") {
  disk_fixture env;
  {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log,
            {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1), make_entry(2, 1)}, {1}});
    log.apply({{}, nullptr, std::nullopt, {make_entry(3, 1)}, {2}});
    log.apply({{}, nullptr, std::nullopt, {make_entry(4, 1)}, {3}});
    log.write_batch(log.take_batch());
    persist(log, {{}, nullptr, std::nullopt, {make_entry(5, 1)}, {3}});
  }
  SUBCASE("from the batch") {}
  SUBCASE("from the start of a segment, after compaction") {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log, {{}, make_snapshot(5, 1), std::nullopt, {}, {}});
    persist(log, {{}, nullptr, std::nullopt, {make_entry(6, 1)}, {}});
    CHECK(env.segments() == 1);
  }
  disk_log reopened(env.disk, test_identity, small_segments);
  CHECK(reopened.take_recovered_state().commit == log_index{3});
}

TEST_CASE("disk log: a missing committed entry is reported as damage") {
  disk_fixture env;
  {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log,
            {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1), make_entry(2, 1)}, {}});
    SUBCASE("commit index past the last entry") {
      persist(log, {raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {}, {3}});
    }
    SUBCASE("committed entry truncated") {
      persist(log, {raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {}, {2}});
      persist(log, {{}, nullptr, log_index{1}, {make_entry(2, 2)}, {2}});
    }
  }
  CHECK(env.open_error(test_identity).find("was committed up to entry") != std::string::npos);
}

TEST_CASE("disk log: segments covered by a snapshot are removed") {
  disk_fixture env;
  disk_log log(env.disk, test_identity, small_segments);
  persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
  for (std::uint64_t i = 1; i <= 100; ++i)
    persist(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  CHECK(env.segments() > 5);
  persist(log, {{}, make_snapshot(99, 1), std::nullopt, {}});
  CHECK(env.segments() <= 2);
  persist(log, {{}, make_snapshot(100, 1, "newer"), std::nullopt, {}});
  CHECK(env.disk.list().size() <= 4);
  disk_log reopened(env.disk, test_identity, small_segments);
  const auto found = reopened.take_recovered_state();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data->read() == "newer");
  CHECK(found.hard_state == raft::hard_state{{1}, {0}});
  CHECK(found.entries.empty());
}

TEST_CASE("disk log: rejects the log of another replica or cluster") {
  disk_fixture env;
  { disk_log log(env.disk, test_identity, small_segments); }
  CHECK(env.open_error({{2}, {{0}, {1}, {2}}}) ==
        "identity: the log belongs to replica 0001, not 0002; each replica needs a directory of its own");
  CHECK(env.open_error({{1}, {{0}, {1}, {3}}}) ==
        "identity: the log has initial members 0000 0001 0002, not 0000 0001 0003");
  CHECK(env.open_error(test_identity).empty());
}

TEST_CASE("disk log: rejects a newer format version") {
  disk_fixture env;
  { disk_log log(env.disk, test_identity, small_segments); }
  SUBCASE("in the identity file") {
    std::string identity = "troupe-log 99 replica 0001 cluster 0000 0001 0002";
    identity += fmt::format(" crc32c {:08x}\n", disk::checksum(identity));
    env.disk.write(disk::identity_name, 0, identity);
  }
  SUBCASE("in a segment header") {
    auto header = env.disk.read(disk::segment_name(1)).substr(0, disk::segment_header_bytes);
    header[8] = 99;
    const auto crc = disk::checksum(std::string_view(header).substr(0, 32));
    header.replace(32, 4, reinterpret_cast<const char*>(&crc), 4);
    env.disk.write(disk::segment_name(1), 0, header);
  }
  CHECK(env.open_error(test_identity).find("has format 99; this program reads format 12") !=
        std::string::npos);
}

TEST_CASE("disk log: format 1 is reported as a version mismatch, not as damage") {
  disk_fixture env;
  env.disk.create(disk::identity_name, 0);
  env.disk.write(disk::identity_name, 0, "troupe-log 1 replica 0001 cluster 0000 0001 0002\n");
  const auto operations = env.disk.operations();
  const auto error = env.open_error(test_identity);
  CHECK(error.starts_with("identity: the log has format 1; this program reads format 12. "));
  CHECK(error.find("redis-cli --rdb") != std::string::npos);
  CHECK(env.disk.operations() == operations);
}

TEST_CASE("disk log: detects every bit flip in the identity file") {
  disk_fixture env;
  { disk_log log(env.disk, test_identity, small_segments); }
  for (std::size_t byte = 0; byte < env.disk.read(disk::identity_name).size(); ++byte)
    for (unsigned bit = 0; bit < 8; ++bit) {
      env.disk.flip_bit(disk::identity_name, byte, bit);
      CHECK(env.open_error(test_identity).starts_with("identity: is damaged"));
      CHECK_THROWS_AS(disk::read_identity(env.disk), disk::log_damaged);
      env.disk.flip_bit(disk::identity_name, byte, bit);
    }
  CHECK(env.open_error(test_identity).empty());
}

TEST_CASE("disk log: does not remove unrelated files") {
  disk_fixture env;
  for (const auto* name : {"mine.new", "log-mine.new", "snapshot-1", "log-000000000000000A"})
    env.disk.create(name, 0);
  { disk_log log(env.disk, test_identity, small_segments); }
  { disk_log log(env.disk, test_identity, small_segments); }
  for (const auto* name : {"mine.new", "log-mine.new", "snapshot-1", "log-000000000000000A"})
    CHECK(env.disk.read(name).empty());
}

TEST_CASE("disk log: detects missing files and missing data") {
  disk_fixture env;
  {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 40; ++i)
      persist(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  }
  SUBCASE("a segment in the middle") {
    env.disk.remove(disk::segment_name(2));
    CHECK(env.open_error(test_identity).find("is missing, although earlier and later segments exist") !=
          std::string::npos);
  }
  SUBCASE("the first segment") {
    env.disk.remove(disk::segment_name(1));
    CHECK(env.open_error(test_identity).starts_with("log-0000000000000001: is missing, and entries 1 to "));
  }
  SUBCASE("the end of a segment, at any record boundary") {
    const auto name = disk::segment_name(2);
    const auto text = env.disk.read(name);
    std::vector<std::size_t> cuts;
    std::size_t in_first_batch = 4;
    for (auto offset = disk::segment_header_bytes; offset < text.size();) {
      const auto found = disk::read_record(text, offset);
      if (!found.record)
        break;
      if (in_first_batch == 0 && std::holds_alternative<disk::entry_record>(*found.record))
        cuts.push_back(offset);
      in_first_batch -= in_first_batch > 0 ? 1 : 0;
      offset += found.bytes;
    }
    REQUIRE(cuts.size() > 2);
    for (const auto offset : cuts) {
      CAPTURE(offset);
      env.disk.truncate(name, offset);
      CHECK(env.open_error(test_identity).find(": the log ended with entry ") != std::string::npos);
      env.disk.write(name, offset, std::string(text.size() - offset, '\0'));
      CHECK(env.open_error(test_identity).find(": the log ended with entry ") != std::string::npos);
      env.disk.write(name, offset, text.substr(offset));
    }
    CHECK(env.open_error(test_identity).empty());
  }
  SUBCASE("the only segment with entries after the snapshot") {
    disk_fixture other;
    {
      disk_log log(other.disk, test_identity);
      persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
      for (std::uint64_t i = 1; i <= 40; ++i)
        persist(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
      persist(log, {{}, make_snapshot(20, 1), std::nullopt, {}});
    }
    CHECK(other.open_error(test_identity).empty());
    other.disk.remove(disk::segment_name(1));
    CHECK(other.open_error(test_identity)
              .starts_with("log-0000000000000001: is missing, and entries 21 to 40 with it"));
  }
  SUBCASE("the last segment") {
    const auto last = env.segments();
    env.disk.remove(disk::segment_name(last));
    CHECK(env.open_error(test_identity)
              .starts_with(disk::segment_name(last) + ": is missing, although the previous segment"));
  }
  SUBCASE("all segments") {
    for (const auto& name : env.disk.list())
      if (disk::segment_number(name))
        env.disk.remove(name);
    CHECK(env.open_error(test_identity)
              .starts_with("log-0000000000000001: is missing, as are all other segments"));
  }
  SUBCASE("the end of the last segment") {
    const auto last = disk::segment_name(env.segments());
    env.disk.truncate(last, small_segments.segment_bytes - 1);
    CHECK(env.open_error(test_identity)
              .starts_with(fmt::format("{}: at byte 599: unexpected end of file, expected 600 bytes", last)));
  }
  SUBCASE("the snapshot") {
    {
      disk_log log(env.disk, test_identity, small_segments);
      persist(log, {{}, make_snapshot(20, 1), std::nullopt, {}});
    }
    env.disk.remove(disk::snapshot_name({{20}, {1}}));
    CHECK(env.open_error(test_identity).find("is missing, although the log refers to it") !=
          std::string::npos);
  }
  SUBCASE("all segments, while a snapshot exists") {
    {
      disk_log log(env.disk, test_identity, small_segments);
      persist(log, {{}, make_snapshot(20, 1), std::nullopt, {}});
    }
    for (const auto& name : env.disk.list())
      if (disk::segment_number(name))
        env.disk.remove(name);
    CHECK(env.open_error(test_identity)
              .find("is missing, as are all other segments, although a snapshot exists") !=
          std::string::npos);
    CHECK_FALSE(env.disk.read(disk::snapshot_name({{20}, {1}})).empty());
  }
  SUBCASE("the first batch of the last segment") {
    std::string last;
    for (const auto& name : env.disk.list())
      if (disk::segment_number(name))
        last = name;
    env.disk.write(last, disk::segment_header_bytes,
                   std::string(env.disk.read(last).size() - disk::segment_header_bytes, '\0'));
    CHECK(env.open_error(test_identity).find("the first batch is incomplete") != std::string::npos);
  }
  SUBCASE("the identity file") {
    env.disk.remove(disk::identity_name);
    CHECK(env.open_error(test_identity).starts_with("identity: is missing, although a log exists"));
  }
}

TEST_CASE("disk log: truncates a torn batch with a warning, but rejects earlier damage") {
  disk_fixture env;
  {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    persist(log, {{}, nullptr, std::nullopt, {make_entry(2, 1), make_entry(3, 1)}});
  }
  const auto name = disk::segment_name(1);
  const auto marker = env.disk.read(name).find_last_not_of('\0') + 1 - disk::batch_record_bytes;
  SUBCASE("the last record, without a durability marker") {
    env.disk.write(name, marker, std::string(disk::batch_record_bytes, '\0'));
    env.disk.flip_bit(name, marker - 1, 0);
    disk_log log(env.disk, test_identity);
    REQUIRE(log.warnings().size() == 1);
    CHECK(log.warnings()[0].starts_with("log-0000000000000001: truncated at byte "));
    CHECK(log.take_recovered_state().entries.size() == 2);
  }
  SUBCASE("the last record, with a durability marker") {
    env.disk.flip_bit(name, marker - 1, 0);
    CHECK(env.open_error(test_identity).find("damaged record in synced data") != std::string::npos);
  }
  SUBCASE("a record of the first batch") {
    env.disk.flip_bit(name, disk::segment_header_bytes + 2 * disk::batch_record_bytes, 0);
    CHECK(env.open_error(test_identity).find("log-0000000000000001: at byte ") == 0);
    CHECK(env.open_error(test_identity).find("damaged record in synced data") != std::string::npos);
  }
}

TEST_CASE("disk log: distinguishes inserted bytes from a torn oversized batch") {
  const auto large = [](std::uint64_t index) {
    const client_request request{{"c", fmt::format("{}", index)}, {"SET", "k", std::string(400, 'v')}};
    return make_entry(index, 1, encode_request(request));
  };
  disk_fixture env;
  std::size_t offset = 0;
  disk_log log(env.disk, test_identity, small_segments);
  persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
  SUBCASE("inserted byte") {
    const auto name = disk::segment_name(1);
    for (std::uint64_t i = 2; i <= 4; ++i) {
      offset = env.disk.read(name).find_last_not_of('\0') + 1 - disk::batch_record_bytes;
      persist(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    }
    env.disk.write(name, offset, "x" + env.disk.read(name).substr(offset));
    CHECK(env.open_error(test_identity).find("damaged record in a file of 601 bytes, expected 600 bytes") !=
          std::string::npos);
  }
  SUBCASE("torn batch larger than a segment") {
    SUBCASE("in the durability marker") { offset = 1; }
    SUBCASE("in its last byte") { offset = disk::batch_record_bytes + 1; }
    SUBCASE("between its entries") { offset = 500; }
    SUBCASE("in its first entry") { offset = 1'000; }
    persist(log, {{}, nullptr, std::nullopt, {large(2), large(3), large(4)}});
    const auto name = disk::segment_name(2);
    const auto bytes = env.disk.read(name).size();
    REQUIRE(bytes > small_segments.segment_bytes);
    env.disk.write(name, bytes - offset, std::string(offset, '\0'));
    CHECK(env.open_error(test_identity) == "");
  }
}

TEST_CASE("disk log: recovers from a torn batch that ends at the segment boundary") {
  const auto entry_of = [](std::uint64_t index, std::size_t bytes) {
    return make_entry(index, 1, encode_request({{"c", "m"}, command{"SET", "k", std::string(bytes, 'v')}}));
  };
  const auto name = disk::segment_name(1);
  for (std::size_t bytes = 20; bytes < 60; ++bytes) // varies the distance from the end of the segment
    for (std::uint64_t batches = 1; batches < 8; ++batches) {
      CAPTURE(bytes);
      CAPTURE(batches);
      disk_fixture env;
      disk_log log(env.disk, test_identity, small_segments);
      persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
      for (std::uint64_t i = 2; i < 2 + batches; ++i)
        persist(log, {{}, nullptr, std::nullopt, {entry_of(i, bytes)}});
      if (env.segments() > 1)
        break;
      const auto end = env.disk.read(name).find_last_not_of('\0') + 1 - disk::batch_record_bytes;
      env.disk.truncate(name, std::max(end, small_segments.segment_bytes));
      env.disk.write(name, end - 2, std::string(env.disk.read(name).size() - end + 2, '\0'));
      CHECK(env.open_error(test_identity) == "");
    }
}

TEST_CASE("pitfall 18: a local snapshot keeps the log suffix, and a stale snapshot is ignored") {
  disk_fixture env;
  {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 10; ++i)
      persist(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    persist(log, {{}, make_snapshot(6, 1, "newer"), std::nullopt, {}});
    persist(log, {{}, make_snapshot(3, 1, "late"), std::nullopt, {}});
    persist(log, {{}, nullptr, std::nullopt, {make_entry(11, 1)}});
  }
  disk_log reopened(env.disk, test_identity, small_segments);
  const auto found = reopened.take_recovered_state();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data->read() == "newer");
  CHECK(found.snapshot->last_index == log_index{6});
  REQUIRE(found.entries.size() == 5);
  CHECK(found.entries.front()->index == log_index{7});
  CHECK(found.entries.back()->index == log_index{11});
}

TEST_CASE("pitfall 18: a conflicting snapshot discards the whole log and keeps its own term") {
  disk_fixture env;
  {
    disk_log log(env.disk, test_identity, small_segments);
    persist(log, {raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 10; ++i)
      persist(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    persist(log, {{}, make_snapshot(6, 2, "the leader's"), std::nullopt, {}});
  }
  disk_log reopened(env.disk, test_identity, small_segments);
  const auto found = reopened.take_recovered_state();
  CHECK(found.snapshot->last_term == term_number{2});
  CHECK(found.entries.empty());
}

} // namespace troupe::test::disk_log_test
