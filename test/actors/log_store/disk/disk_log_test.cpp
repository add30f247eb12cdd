// The write-ahead log: identity checks, recovery, compaction and corruption detection.

#include "test/actors/log_store/disk/disk_support.hpp"
#include "testkit/cluster/checkers/disk_judge.hpp"

#include <algorithm>
#include <fmt/format.h>

using namespace troupe;
using namespace troupe::test;
using disk::disk_log;

TEST_CASE("disk log: starts empty and recovers all writes after a restart") {
  fresh_disk d;
  actors::memory_storage model;
  writer writes({7, 1});
  {
    disk_log log(d.disk, somebody, small_segments);
    CHECK(find_loss({}, {}, log.take_found()).empty());
    for (int i = 0; i < 200; ++i) {
      const auto w = writes.next(model.load());
      store(log, w);
      model.apply(w);
    }
  }
  disk_log again(d.disk, somebody, small_segments);
  CHECK(again.remarks().empty());
  const auto found = again.take_found();
  const auto loss = find_loss(model, {}, found);
  CHECK_MESSAGE(loss.empty(), loss);
}

TEST_CASE("disk log: a batch takes one write and one sync") {
  fresh_disk d;
  disk_log log(d.disk, somebody);
  const auto before = d.disk.operations();
  for (std::uint64_t i = 1; i <= 100; ++i)
    log.apply({raft::hard_state{{i}, {0}}, nullptr, std::nullopt, {make_entry(i, i)}});
  CHECK(d.disk.operations() == before);
  log.store(log.take_batch());
  CHECK(d.disk.operations() == before + 3); // the third is the unsynced durability marker
  CHECK_FALSE(log.has_batch());
}

TEST_CASE("disk log: recovers the commit index of the last batch") {
  fresh_disk d;
  {
    disk_log log(d.disk, somebody, small_segments);
    store(log,
          {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1), make_entry(2, 1)}, {1}});
    log.apply({{}, nullptr, std::nullopt, {make_entry(3, 1)}, {2}});
    log.apply({{}, nullptr, std::nullopt, {make_entry(4, 1)}, {3}});
    log.store(log.take_batch());
    store(log, {{}, nullptr, std::nullopt, {make_entry(5, 1)}, {3}});
  }
  SUBCASE("from the batch") {}
  SUBCASE("from the start of a segment, after compaction") {
    disk_log log(d.disk, somebody, small_segments);
    store(log, {{}, make_snapshot(5, 1), std::nullopt, {}, {}});
    store(log, {{}, nullptr, std::nullopt, {make_entry(6, 1)}, {}});
    CHECK(d.segments() == 1);
  }
  disk_log again(d.disk, somebody, small_segments);
  CHECK(again.take_found().commit == log_index{3});
}

TEST_CASE("disk log: a missing committed entry is reported as damage") {
  fresh_disk d;
  {
    disk_log log(d.disk, somebody, small_segments);
    store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1), make_entry(2, 1)}, {}});
    SUBCASE("commit index past the last entry") {
      store(log, {raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {}, {3}});
    }
    SUBCASE("committed entry truncated") {
      store(log, {raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {}, {2}});
      store(log, {{}, nullptr, log_index{1}, {make_entry(2, 2)}, {2}});
    }
  }
  CHECK(d.refusal(somebody).find("was committed up to entry") != std::string::npos);
}

TEST_CASE("disk log: segments covered by a snapshot are removed") {
  fresh_disk d;
  disk_log log(d.disk, somebody, small_segments);
  store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
  for (std::uint64_t i = 1; i <= 100; ++i)
    store(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  CHECK(d.segments() > 5);
  store(log, {{}, make_snapshot(99, 1), std::nullopt, {}});
  CHECK(d.segments() <= 2);
  store(log, {{}, make_snapshot(100, 1, "newer"), std::nullopt, {}});
  CHECK(d.disk.list().size() <= 4);
  disk_log again(d.disk, somebody, small_segments);
  const auto found = again.take_found();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data == "newer");
  CHECK(found.hard_state == raft::hard_state{{1}, {0}});
  CHECK(found.entries.empty());
}

TEST_CASE("disk log: rejects the log of another replica or cluster") {
  fresh_disk d;
  { disk_log log(d.disk, somebody, small_segments); }
  CHECK(d.refusal({{2}, {{0}, {1}, {2}}}) == "identity: the log belongs to replica 0001, not 0002");
  CHECK(d.refusal({{1}, {{0}, {1}, {3}}}) ==
        "identity: the log has initial members 0000 0001 0002, not 0000 0001 0003");
  CHECK(d.refusal(somebody).empty());
}

TEST_CASE("disk log: rejects a newer format version") {
  fresh_disk d;
  { disk_log log(d.disk, somebody, small_segments); }
  SUBCASE("in the identity file") {
    std::string words = "troupe-log 9 replica 0001 cluster 0000 0001 0002";
    words += fmt::format(" crc32c {:08x}\n", disk::checksum(words));
    d.disk.write(disk::identity_name, 0, words);
  }
  SUBCASE("in a segment header") {
    auto header = d.disk.read(disk::segment_name(1)).substr(0, disk::segment_header_bytes);
    header[8] = 9;
    const auto sum = disk::checksum(std::string_view(header).substr(0, 32));
    header.replace(32, 4, reinterpret_cast<const char*>(&sum), 4);
    d.disk.write(disk::segment_name(1), 0, header);
  }
  CHECK(d.refusal(somebody).find("has format 9; this program reads format 6") != std::string::npos);
}

TEST_CASE("disk log: format 1 is reported as a version mismatch, not as damage") {
  fresh_disk d;
  d.disk.create(disk::identity_name, 0);
  d.disk.write(disk::identity_name, 0, "troupe-log 1 replica 0001 cluster 0000 0001 0002\n");
  CHECK(d.refusal(somebody) == "identity: the log has format 1; this program reads format 6");
}

TEST_CASE("disk log: detects every bit flip in the identity file") {
  fresh_disk d;
  { disk_log log(d.disk, somebody, small_segments); }
  for (std::size_t byte = 0; byte < d.disk.read(disk::identity_name).size(); ++byte)
    for (unsigned bit = 0; bit < 8; ++bit) {
      d.disk.flip(disk::identity_name, byte, bit);
      CHECK(d.refusal(somebody).starts_with("identity: is damaged"));
      CHECK_THROWS_AS(disk::read_identity(d.disk), disk::log_damaged);
      d.disk.flip(disk::identity_name, byte, bit);
    }
  CHECK(d.refusal(somebody).empty());
}

TEST_CASE("disk log: does not remove unrelated files") {
  fresh_disk d;
  for (const auto* name : {"mine.new", "log-mine.new", "snapshot-1", "log-000000000000000A"})
    d.disk.create(name, 0);
  { disk_log log(d.disk, somebody, small_segments); }
  { disk_log log(d.disk, somebody, small_segments); }
  for (const auto* name : {"mine.new", "log-mine.new", "snapshot-1", "log-000000000000000A"})
    CHECK(d.disk.read(name).empty());
}

TEST_CASE("disk log: detects missing files and missing data") {
  fresh_disk d;
  {
    disk_log log(d.disk, somebody, small_segments);
    store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 40; ++i)
      store(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
  }
  SUBCASE("a segment in the middle") {
    d.disk.remove(disk::segment_name(2));
    CHECK(d.refusal(somebody).find("is missing, although earlier and later segments exist") !=
          std::string::npos);
  }
  SUBCASE("the first segment") {
    d.disk.remove(disk::segment_name(1));
    CHECK(d.refusal(somebody).starts_with("log-0000000000000001: is missing, and entries 1 to "));
  }
  SUBCASE("the end of a segment, at any record boundary") {
    const auto name = disk::segment_name(2);
    const auto text = d.disk.read(name);
    std::vector<std::size_t> cuts;
    std::size_t in_first_batch = 4;
    for (auto at = disk::segment_header_bytes; at < text.size();) {
      const auto found = disk::read_record(text, at);
      if (!found.record)
        break;
      if (in_first_batch == 0 && std::holds_alternative<disk::entry_record>(*found.record))
        cuts.push_back(at);
      in_first_batch -= in_first_batch > 0 ? 1 : 0;
      at += found.bytes;
    }
    REQUIRE(cuts.size() > 2);
    for (const auto at : cuts) {
      CAPTURE(at);
      d.disk.truncate(name, at);
      CHECK(d.refusal(somebody).find(": the log ended with entry ") != std::string::npos);
      d.disk.write(name, at, std::string(text.size() - at, '\0'));
      CHECK(d.refusal(somebody).find(": the log ended with entry ") != std::string::npos);
      d.disk.write(name, at, text.substr(at));
    }
    CHECK(d.refusal(somebody).empty());
  }
  SUBCASE("the only segment with entries after the snapshot") {
    fresh_disk other;
    {
      disk_log log(other.disk, somebody);
      store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
      for (std::uint64_t i = 1; i <= 40; ++i)
        store(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
      store(log, {{}, make_snapshot(20, 1), std::nullopt, {}});
    }
    CHECK(other.refusal(somebody).empty());
    other.disk.remove(disk::segment_name(1));
    CHECK(other.refusal(somebody).starts_with(
        "log-0000000000000001: is missing, and entries 21 to 40 with it"));
  }
  SUBCASE("the last segment") {
    const auto last = d.segments();
    d.disk.remove(disk::segment_name(last));
    CHECK(d.refusal(somebody).starts_with(disk::segment_name(last) +
                                          ": is missing, although the previous segment"));
  }
  SUBCASE("all segments") {
    for (const auto& name : d.disk.list())
      if (disk::segment_number(name))
        d.disk.remove(name);
    CHECK(d.refusal(somebody).starts_with("log-0000000000000001: is missing, as are all other segments"));
  }
  SUBCASE("the end of the last segment") {
    const auto last = disk::segment_name(d.segments());
    d.disk.truncate(last, small_segments.segment_bytes - 1);
    CHECK(d.refusal(somebody).starts_with(
        fmt::format("{}: at byte 599: unexpected end of file, expected 600 bytes", last)));
  }
  SUBCASE("the snapshot") {
    {
      disk_log log(d.disk, somebody, small_segments);
      store(log, {{}, make_snapshot(20, 1), std::nullopt, {}});
    }
    d.disk.remove(disk::snapshot_name({{20}, {1}}));
    CHECK(d.refusal(somebody).find("is missing, although the log refers to it") != std::string::npos);
  }
  SUBCASE("all segments, while a snapshot exists") {
    {
      disk_log log(d.disk, somebody, small_segments);
      store(log, {{}, make_snapshot(20, 1), std::nullopt, {}});
    }
    for (const auto& name : d.disk.list())
      if (disk::segment_number(name))
        d.disk.remove(name);
    CHECK(d.refusal(somebody).find("is missing, as are all other segments, although a snapshot exists") !=
          std::string::npos);
    CHECK_FALSE(d.disk.read(disk::snapshot_name({{20}, {1}})).empty());
  }
  SUBCASE("the first batch of the last segment") {
    std::string last;
    for (const auto& name : d.disk.list())
      if (disk::segment_number(name))
        last = name;
    d.disk.write(last, disk::segment_header_bytes,
                 std::string(d.disk.read(last).size() - disk::segment_header_bytes, '\0'));
    CHECK(d.refusal(somebody).find("the first batch is incomplete") != std::string::npos);
  }
  SUBCASE("the identity file") {
    d.disk.remove(disk::identity_name);
    CHECK(d.refusal(somebody).starts_with("identity: is missing, although a log exists"));
  }
}

TEST_CASE("disk log: truncates a torn batch with a warning, but rejects earlier damage") {
  fresh_disk d;
  {
    disk_log log(d.disk, somebody, small_segments);
    store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    store(log, {{}, nullptr, std::nullopt, {make_entry(2, 1), make_entry(3, 1)}});
  }
  const auto name = disk::segment_name(1);
  const auto mark = d.disk.read(name).find_last_not_of('\0') + 1 - disk::batch_record_bytes;
  SUBCASE("the last record, without a durability marker") {
    d.disk.write(name, mark, std::string(disk::batch_record_bytes, '\0'));
    d.disk.flip(name, mark - 1, 0);
    disk_log log(d.disk, somebody);
    REQUIRE(log.remarks().size() == 1);
    CHECK(log.remarks()[0].starts_with("log-0000000000000001: truncated at byte "));
    CHECK(log.take_found().entries.size() == 2);
  }
  SUBCASE("the last record, with a durability marker") {
    d.disk.flip(name, mark - 1, 0);
    CHECK(d.refusal(somebody).find("damaged record in synced data") != std::string::npos);
  }
  SUBCASE("a record of the first batch") {
    d.disk.flip(name, disk::segment_header_bytes + 2 * disk::batch_record_bytes, 0);
    CHECK(d.refusal(somebody).find("log-0000000000000001: at byte ") == 0);
    CHECK(d.refusal(somebody).find("damaged record in synced data") != std::string::npos);
  }
}

TEST_CASE("disk log: distinguishes inserted bytes from a torn oversized batch") {
  const auto large = [](std::uint64_t index) {
    const client_request c{{"c", fmt::format("{}", index)}, {"SET", "k", std::string(400, 'v')}};
    return make_entry(index, 1, c);
  };
  fresh_disk d;
  std::size_t at = 0;
  disk_log log(d.disk, somebody, small_segments);
  store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
  SUBCASE("inserted byte") {
    const auto name = disk::segment_name(1);
    for (std::uint64_t i = 2; i <= 4; ++i) {
      at = d.disk.read(name).find_last_not_of('\0') + 1 - disk::batch_record_bytes;
      store(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    }
    d.disk.write(name, at, "x" + d.disk.read(name).substr(at));
    CHECK(d.refusal(somebody).find("damaged record in a file of 601 bytes, expected 600 bytes") !=
          std::string::npos);
  }
  SUBCASE("torn batch larger than a segment") {
    SUBCASE("in the durability marker") { at = 1; }
    SUBCASE("in its last byte") { at = disk::batch_record_bytes + 1; }
    SUBCASE("between its entries") { at = 500; }
    SUBCASE("in its first entry") { at = 1'000; }
    store(log, {{}, nullptr, std::nullopt, {large(2), large(3), large(4)}});
    const auto name = disk::segment_name(2);
    const auto bytes = d.disk.read(name).size();
    REQUIRE(bytes > small_segments.segment_bytes);
    d.disk.write(name, bytes - at, std::string(at, '\0'));
    CHECK(d.refusal(somebody) == "");
  }
}

TEST_CASE("disk log: recovers from a torn batch that ends at the segment boundary") {
  const auto entry_of = [](std::uint64_t index, std::size_t bytes) {
    return make_entry(index, 1, client_request{{"c", "m"}, command{"SET", "k", std::string(bytes, 'v')}});
  };
  const auto name = disk::segment_name(1);
  for (std::size_t bytes = 20; bytes < 60; ++bytes) // varies the distance from the end of the segment
    for (std::uint64_t batches = 1; batches < 8; ++batches) {
      CAPTURE(bytes);
      CAPTURE(batches);
      fresh_disk d;
      disk_log log(d.disk, somebody, small_segments);
      store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
      for (std::uint64_t i = 2; i < 2 + batches; ++i)
        store(log, {{}, nullptr, std::nullopt, {entry_of(i, bytes)}});
      if (d.segments() > 1)
        break;
      const auto end = d.disk.read(name).find_last_not_of('\0') + 1 - disk::batch_record_bytes;
      d.disk.truncate(name, std::max(end, small_segments.segment_bytes));
      d.disk.write(name, end - 2, std::string(d.disk.read(name).size() - end + 2, '\0'));
      CHECK(d.refusal(somebody) == "");
    }
}

TEST_CASE("pitfall 18: a local snapshot keeps the log suffix, and a stale snapshot is ignored") {
  fresh_disk d;
  {
    disk_log log(d.disk, somebody, small_segments);
    store(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 10; ++i)
      store(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    store(log, {{}, make_snapshot(6, 1, "newer"), std::nullopt, {}});
    store(log, {{}, make_snapshot(3, 1, "late"), std::nullopt, {}});
    store(log, {{}, nullptr, std::nullopt, {make_entry(11, 1)}});
  }
  disk_log again(d.disk, somebody, small_segments);
  const auto found = again.take_found();
  REQUIRE(found.snapshot);
  CHECK(found.snapshot->data == "newer");
  CHECK(found.snapshot->last_index == log_index{6});
  REQUIRE(found.entries.size() == 5);
  CHECK(found.entries.front()->index == log_index{7});
  CHECK(found.entries.back()->index == log_index{11});
}

TEST_CASE("pitfall 18: a conflicting snapshot discards the whole log and keeps its own term") {
  fresh_disk d;
  {
    disk_log log(d.disk, somebody, small_segments);
    store(log, {raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {}});
    for (std::uint64_t i = 1; i <= 10; ++i)
      store(log, {{}, nullptr, std::nullopt, {make_entry(i, 1)}});
    store(log, {{}, make_snapshot(6, 2, "the leader's"), std::nullopt, {}});
  }
  disk_log again(d.disk, somebody, small_segments);
  const auto found = again.take_found();
  CHECK(found.snapshot->last_term == term_number{2});
  CHECK(found.entries.empty());
}
