#include "protocol/cluster/comparison.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using nodes::is_outvoted;
using nodes::state_digest;

TEST_SUITE_BEGIN("cluster: state checksum");

TEST_CASE("a node has diverged if a majority reports a different checksum at the same index") {
  const state_digest own{3, log_index{7}, 1};
  const state_digest other{3, log_index{7}, 2};
  CHECK_FALSE(is_outvoted(own, {own, own}, 3));
  CHECK(is_outvoted(own, {other, other}, 3));
  CHECK_FALSE(is_outvoted(own, {other}, 3)); // either node could be wrong
  CHECK_FALSE(is_outvoted(own, {other, other}, 5));
  CHECK_FALSE(is_outvoted(own, {other, {3, log_index{7}, 4}}, 3));
  CHECK_FALSE(is_outvoted(own, {other, {3, log_index{8}, 2}}, 3)); // different index
  CHECK_FALSE(is_outvoted(own, {other, {4, log_index{7}, 2}}, 3)); // different version
  CHECK_FALSE(is_outvoted({3, log_index{0}, 0}, {{3, log_index{0}, 1}, {3, log_index{0}, 1}}, 3));
}
