#include "protocol/cluster/comparison.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using nodes::is_outvoted;
using nodes::state_digest;

TEST_SUITE_BEGIN("nodes: comparison");

TEST_CASE("a server is wrong if most members agree on something else, behind the same entry") {
  const state_digest own{3, log_index{7}, 1};
  const state_digest other{3, log_index{7}, 2};
  CHECK_FALSE(is_outvoted(own, {own, own}, 3));
  CHECK(is_outvoted(own, {other, other}, 3));
  CHECK_FALSE(is_outvoted(own, {other}, 3)); // it may be the other one
  CHECK_FALSE(is_outvoted(own, {other, other}, 5));
  CHECK_FALSE(is_outvoted(own, {other, {3, log_index{7}, 4}}, 3));
  CHECK_FALSE(is_outvoted(own, {other, {3, log_index{8}, 2}}, 3)); // it has told of another entry
  CHECK_FALSE(is_outvoted(own, {other, {4, log_index{7}, 2}}, 3)); // a newer program may write it differently
  CHECK_FALSE(is_outvoted({3, log_index{0}, 0}, {{3, log_index{0}, 1}, {3, log_index{0}, 1}}, 3));
}
