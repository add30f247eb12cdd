#include "server/cluster/link_monitor.hpp"

#include <doctest/doctest.h>

namespace troupe::cluster::link_monitor_test {

constexpr replica_id leader{1}, other{2}, self{3};

TEST_CASE("links: a node needs both directions to every voter that the leader reaches") {
  const auto is_linked = [](const reception_map& reception) {
    return is_linked_like_leader(reception, self, leader, {leader, other, self});
  };
  CHECK(is_linked({{leader, {other, self}}, {other, {leader, self}}, {self, {leader, other}}}));
  CHECK_FALSE(is_linked({{leader, {other, self}}, {self, {leader}}}));
  CHECK_FALSE(is_linked({{leader, {other, self}}, {other, {leader}}, {self, {leader, other}}}));
  CHECK_FALSE(is_linked({{leader, {other}}, {other, {leader, self}}, {self, {leader, other}}}));
  CHECK_FALSE(is_linked({{other, {leader, self}}, {self, {other}}}));
  // The other voter is down, or the leader cannot send to it.
  CHECK(is_linked({{leader, {self}}, {self, {leader}}}));
  CHECK(is_linked({{leader, {other, self}}, {other, {}}, {self, {leader, other}}}));
  // The other node is a learner.
  CHECK(is_linked_like_leader({{leader, {other, self}}, {self, {leader}}}, self, leader, {leader, self}));
  CHECK(is_linked_like_leader({{self, {}}}, self, self, {self}));
  CHECK_FALSE(is_linked_like_leader({{self, {}}}, self, no_replica, {self}));
}

TEST_CASE("links: a link is broken only if it stays silent while both of its ends run") {
  link_monitor monitor;
  instant now;
  const auto observe = [&](const reception_map& reception, int seconds) {
    for (int n = 0; n < seconds; ++n)
      monitor.observe(reception, now = now + std::chrono::seconds(1));
    return monitor.broken_links();
  };
  const reception_map one_way{{leader, {other, self}}, {other, {leader}}, {self, {leader, other}}};
  CHECK(observe(one_way, 3).empty());
  CHECK((observe(one_way, 1) == std::vector<directed_link>{{self, other}}));
  CHECK(observe({{leader, {self}}, {self, {leader}}}, 10).empty());
  CHECK(observe(one_way, 3).empty());
}

} // namespace troupe::cluster::link_monitor_test
