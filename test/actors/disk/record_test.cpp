// Golden tests of the on-disk format. Any change to these bytes requires a new `format_version`.

#include "actors/disk/record.hpp"
#include "test/actors/disk/disk_support.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

namespace troupe::test::record_test {

namespace {

std::string hex(std::string_view bytes) {
  std::string text;
  for (const char c : bytes)
    text += fmt::format("{:02x}", static_cast<unsigned char>(c));
  return text;
}

} // namespace

TEST_CASE("disk log: records are encoded as length, checksum, code and fields") {
  const std::vector<std::pair<disk::record, std::string>> cases{
      {disk::batch_record{2, 64}, "11000000"
                                  "ccb9e7b7"
                                  "01"
                                  "0200000000000000"
                                  "4000000000000000"},
      {raft::hard_state{{2}, {0xA1}}, "0b000000"
                                      "4c397be6"
                                      "02"
                                      "0200000000000000"
                                      "a100"},
      {disk::entry_record{make_entry(3, 2)}, "1b000000"
                                             "9749044e"
                                             "03"
                                             "01"
                                             "0200000000000000"
                                             "0300000000000000"
                                             "0000000000000000"
                                             "01"},
      {disk::truncate_record{{3}}, "09000000"
                                   "026d7f0a"
                                   "04"
                                   "0300000000000000"},
      {disk::snapshot_record{{{3}, {2}}, true}, "12000000"
                                                "3cda4294"
                                                "05"
                                                "03000000000000000200000000000000"
                                                "01"},
      {disk::base_record{{{3}, {2}}, {{7}, {4}}}, "21000000"
                                                  "50798601"
                                                  "06"
                                                  "03000000000000000200000000000000"
                                                  "07000000000000000400000000000000"},
      {disk::commit_record{{3}}, "09000000"
                                 "2b61d013"
                                 "07"
                                 "0300000000000000"}};
  REQUIRE(cases.size() == std::variant_size_v<disk::record>);
  for (std::size_t n = 0; n < cases.size(); ++n) {
    CHECK(cases[n].first.index() == n);
    std::string bytes;
    disk::write_record(cases[n].first, bytes);
    CHECK(hex(bytes) == cases[n].second);
  }
}

TEST_CASE("disk log: segment headers and snapshot files have a stable encoding") {
  CHECK(hex(disk::segment_header(2, {0xA1}, 600)) ==
        "54524f5550454c47"
        "0c000000"
        "a1000000"
        "0200000000000000"
        "5802000000000000"
        "27ab58f4"
        "00000000000000000000000000000000000000000000000000000000");
  // Without data, because the compressed bytes depend on the version of zstd.
  test::disk_fixture env;
  disk::snapshot_stager stager(env.disk, "local", 100);
  const auto data =
      std::static_pointer_cast<const disk::snapshot_file>(stager.write({{3}, 0, "", true}).data);
  data->publish({{3}, {2}, {{{0}, {1}, {2}}, {}}, data, {7}});
  CHECK(hex(env.disk.read(disk::snapshot_name({{3}, {2}}))) == "54524f555045534e"
                                                               "0c000000"
                                                               "00000000"
                                                               "26000000"
                                                               "12ce7dab"
                                                               "0300000000000000"
                                                               "0200000000000000"
                                                               "03000000000001000200"
                                                               "00000000"
                                                               "0700000000000000");
}

} // namespace troupe::test::record_test
