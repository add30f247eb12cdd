#include "test/actors/json/codec_support.hpp"

#include <stdexcept>

using namespace troupe;
using namespace troupe::test;

TEST_SUITE_BEGIN("directory");

TEST_CASE("outgoing ids keep their case and lookup is case-insensitive") {
  CHECK(test_directory.wire_id(replica_id{0xA2}) == "00a2");
  CHECK(test_directory.wire_id(no_replica) == "FFFF");
  CHECK(test_directory.find("00A2") == replica_id{0xA2});
  CHECK(test_directory.find("00a2") == replica_id{0xA2});
  CHECK(test_directory.self() == replica_id{0});
  CHECK(test_directory.members() == std::vector<replica_id>{{0}, {1}, {3}, {4}, {0xA2}});
}

TEST_CASE("non-members are not found in the directory") {
  CHECK_FALSE(test_directory.find("0009"));
  CHECK_FALSE(test_directory.find("FFFF"));
  CHECK_FALSE(test_directory.find("00001"));
  CHECK_FALSE(test_directory.find("000g"));
  CHECK_THROWS_AS(test_directory.wire_id(replica_id{9}), std::out_of_range);
}

TEST_CASE("an invalid replica id causes an error that names it") {
  CHECK_THROWS_WITH_AS(directory("00", {}),
                       R"("00" is not a valid replica id: expected four hexadecimal digits)",
                       std::invalid_argument);
  CHECK_THROWS_WITH_AS(directory("0000", {"ffff"}), "ffff is not a valid replica id: reserved for broadcasts",
                       std::invalid_argument);
  CHECK_THROWS_WITH_AS(directory("00a0", {"00A0"}), "replica 00A0 is listed twice", std::invalid_argument);
}

TEST_SUITE_END();
