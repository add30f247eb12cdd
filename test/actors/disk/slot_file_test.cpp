#include "actors/disk/slot_file.hpp"

#include "testkit/cluster/simulation/virtual_disk.hpp"

#include <doctest/doctest.h>

namespace troupe::test::slot_file_test {

namespace {

constexpr std::size_t slot_bytes = 64;

std::string stored_text(testkit::virtual_disk& files) {
  return disk::slot_file::read<std::string>(files, "f");
}

} // namespace

TEST_CASE("slot file: a power loss leaves the last synced record, or a later one") {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    testkit::virtual_disk files(random_source(seed, 0));
    disk::slot_file file(files, "f", slot_bytes);
    for (const std::string text : {"first", "synced"}) {
      file.write(text);
      file.sync();
    }
    for (const std::string text : {"a later one", "the last"})
      file.write(text);
    CHECK(stored_text(files) == "the last");
    files.lose_power();
    const auto found = stored_text(files);
    CHECK_MESSAGE((found == "synced" || found == "a later one" || found == "the last"), found);
  }
}

TEST_CASE("slot file: a damaged slot is ignored, and the next write leaves the intact one") {
  testkit::virtual_disk files(random_source(1, 0));
  disk::slot_file file(files, "f", slot_bytes);
  CHECK(file.found<std::string>().empty());
  for (const std::string text : {"older", "newer"}) {
    file.write(text);
    file.sync();
  }
  files.flip_bit("f", slot_bytes + 20, 0);
  disk::slot_file reopened(files, "f", slot_bytes);
  CHECK(reopened.found<std::string>() == "older");
  reopened.write(std::string("newest"));
  reopened.sync();
  CHECK(stored_text(files) == "newest");
  files.flip_bit("f", slot_bytes + 20, 0);
  CHECK(stored_text(files) == "older");
}

TEST_CASE("slot file: a full disk is no error, and the file is created once there is room") {
  testkit::virtual_disk files(random_source(1, 0));
  files.set_write_budget(0);
  disk::slot_file file(files, "f", slot_bytes);
  file.write(std::string("lost"));
  files.set_write_budget(disk::unlimited_bytes);
  file.write(std::string("kept"));
  CHECK(stored_text(files) == "kept");
}

} // namespace troupe::test::slot_file_test
