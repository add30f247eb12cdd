#include "protocol/state_checksum.hpp"

#include <doctest/doctest.h>

using namespace troupe;

TEST_SUITE_BEGIN("state checksum");

TEST_CASE("a node has diverged if a majority reports a different checksum at the same index") {
  const state_checksum own{3, log_index{7}, 1};
  const state_checksum other{3, log_index{7}, 2};
  CHECK_FALSE(differs_from_majority(own, {own, own}, 3));
  CHECK(differs_from_majority(own, {other, other}, 3));
  CHECK_FALSE(differs_from_majority(own, {other}, 3)); // either node could be wrong
  CHECK_FALSE(differs_from_majority(own, {other, other}, 5));
  CHECK_FALSE(differs_from_majority(own, {other, {3, log_index{7}, 4}}, 3));
  CHECK_FALSE(differs_from_majority(own, {other, {3, log_index{8}, 2}}, 3)); // different index
  CHECK_FALSE(differs_from_majority(own, {other, {4, log_index{7}, 2}}, 3)); // different version
  CHECK_FALSE(differs_from_majority({3, log_index{0}, 0}, {{3, log_index{0}, 1}, {3, log_index{0}, 1}}, 3));
}
