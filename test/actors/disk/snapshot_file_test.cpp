// Snapshot files: reading at any offset, and detecting corruption.

#include "test/actors/disk/disk_support.hpp"

namespace troupe::test::snapshot_file_test {

using disk::snapshot_file;

namespace {

struct snapshot_file_fixture : disk_fixture {
  /// Stages the parts as one snapshot.
  raft::snapshot_data_ptr stage(const std::vector<std::string>& parts) {
    std::uint64_t offset = 0;
    for (const auto& part : parts)
      CHECK(stager.write({{6}, std::exchange(offset, offset + part.size()), part}).data == nullptr);
    return stager.write({{6}, offset, "", true}).data;
  }
  void publish(const raft::snapshot_data_ptr& data) {
    static_cast<const snapshot_file&>(*data).publish({{6}, {2}, {{{0}, {1}}, {{2}}}, data, {77}});
  }
  raft::snapshot_ptr open() { return snapshot_file::open(disk, name); }

  const std::string name = disk::snapshot_name({{6}, {2}});
  disk::snapshot_stager stager{disk, "local", 50};
};

} // namespace

TEST_CASE_FIXTURE(snapshot_file_fixture,
                  "snapshot file: any range can be read, before and after publishing") {
  const std::string expected = "first"
                               "x"
                               "the third part";
  const auto staged = stage({"first", "", "x", "the third part"});
  const auto check_ranges = [&](const raft::snapshot_data& data) {
    CHECK(data.size() == expected.size());
    for (std::size_t offset = 0; offset <= expected.size(); ++offset)
      for (std::size_t bytes = 0; bytes <= expected.size(); ++bytes)
        CHECK(data.read(offset, bytes) == expected.substr(offset, bytes));
  };
  check_ranges(*staged);
  publish(staged);
  check_ranges(*staged);
  disk.lose_power();
  const auto opened = open();
  REQUIRE(opened);
  check_ranges(*opened->data);
  CHECK(disk::last_included(*opened) == disk::position{{6}, {2}});
  CHECK(opened->configuration == raft::configuration{{{0}, {1}}, {{2}}});
  CHECK(opened->time == wall_time{77});
}

TEST_CASE_FIXTURE(snapshot_file_fixture,
                  "snapshot file: a large part is compressed, and read in bounded blocks") {
  const auto expected = random_source(1, 1).hex_string(600'000) + std::string(600'000, 'x');
  publish(stage({expected}));
  const auto data = open()->data;
  CHECK(data->stored_size() < 400'000);
  CHECK(data->read_some(0, SIZE_MAX).size() == 256 << 10);
  CHECK(data->read(262'000, 300'000) == expected.substr(262'000, 300'000));
  CHECK(data->read() == expected);
}

TEST_CASE_FIXTURE(snapshot_file_fixture, "snapshot file: every flipped bit is detected when it is opened") {
  publish(stage({"first", std::string(100, 's')}));
  for (std::size_t byte = 0; byte < disk.read(name).size(); ++byte)
    for (unsigned bit = 0; bit < 8; ++bit) {
      disk.flip_bit(name, byte, bit);
      CHECK_MESSAGE(open() == nullptr, "byte ", byte, ", bit ", bit);
      disk.flip_bit(name, byte, bit);
    }
  CHECK(open() != nullptr);
}

TEST_CASE_FIXTURE(snapshot_file_fixture, "snapshot file: every wrong length is detected when it is opened") {
  publish(stage({"first", std::string(100, 's')}));
  const auto bytes = disk.read(name).size();
  disk.truncate(name, bytes + 1);
  CHECK(open() == nullptr);
  for (auto length = bytes; length-- > 0;) {
    disk.truncate(name, length);
    CHECK_MESSAGE(open() == nullptr, "length ", length);
  }
}

TEST_CASE_FIXTURE(snapshot_file_fixture, "snapshot file: swapped blocks are detected") {
  constexpr std::size_t header_bytes = 12;
  const auto data = stage({"one", "two"});
  publish(data);
  const auto blocks = disk.read(name).substr(header_bytes, data->stored_size() - header_bytes);
  disk.overwrite(name, header_bytes, blocks.substr(blocks.size() / 2) + blocks.substr(0, blocks.size() / 2));
  CHECK(open() == nullptr);
}

TEST_CASE_FIXTURE(snapshot_file_fixture, "snapshot file: corruption after it was opened makes a read throw") {
  publish(stage({"first", "second"}));
  const auto data = open()->data;
  SUBCASE("a flipped bit") { disk.flip_bit(name, data->stored_size() - 1, 0); }
  SUBCASE("a truncation") { disk.truncate(name, data->stored_size() - 1); }
  CHECK(data->read(0, 5) == "first");
  CHECK_THROWS_WITH_AS(data->read(), doctest::Contains((name + ": at byte ").c_str()), disk::log_damaged);
}

TEST_CASE_FIXTURE(snapshot_file_fixture, "snapshot file: stays readable after it is removed") {
  publish(stage({"state"}));
  const auto data = open()->data;
  disk.remove(name);
  CHECK(data->read() == "state");
}

TEST_CASE_FIXTURE(snapshot_file_fixture, "snapshot file: abandoned staged files do not accumulate") {
  stager.write({{3}, 0, std::string(500, 'x')});
  stager.write({{4}, 0, "also unfinished"});
  CHECK(disk.list().size() == 1);
  stage({"finished, but never published"});
  CHECK(disk.list().size() == 1);
  const auto data = stage({"state"});
  stager.write({{9}, 0, "in progress"});
  disk::snapshot_stager(disk, "received", 50).write({{9}, 0, "from the leader", true});
  publish(data);
  CHECK(open()->data->read() == "state");
  CHECK(disk.list() == std::vector<std::string>{name, "snapshot-local-0000000000000002.new",
                                                "snapshot-received-0000000000000000.new"});
}

} // namespace troupe::test::snapshot_file_test
