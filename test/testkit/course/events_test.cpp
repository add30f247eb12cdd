#include "testkit/course/events.hpp"
#include "testkit/course/lossy_network.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <set>

namespace troupe::test::course_events_test {

using namespace troupe::course;

static const std::vector<replica_id> all_replicas{{0}, {1}, {2}, {3}, {4}};

TEST_CASE("kill_leader has no target if the leader is unknown or dead") {
  CHECK(leader_to_kill({5, all_replicas, {3}}) == replica_id{3});
  CHECK_FALSE(leader_to_kill({5, all_replicas, no_replica}));
  CHECK_FALSE(leader_to_kill({5, {{0}, {1}}, {3}}));
}

TEST_CASE("kill_non_leader picks any live replica except the leader") {
  random_source rng(1, 0);
  std::set<replica_id> victims;
  for (int i = 0; i < 200; ++i)
    victims.insert(non_leader_to_kill({5, {{0}, {1}, {2}, {3}}, {2}}, rng).value());
  CHECK(victims == std::set<replica_id>{{0}, {1}, {3}});
  CHECK_FALSE(non_leader_to_kill({5, {{2}}, {2}}, rng));
  CHECK_FALSE(non_leader_to_kill({5, {{2}}, {1}}, rng)); // the last replica is never killed
}

TEST_CASE("a partition picks a random majority of all replicas") {
  random_source rng(2, 0);
  std::set<std::vector<replica_id>> seen;
  for (int i = 0; i < 300; ++i) {
    const auto inside = random_majority({5, all_replicas, {0}}, rng);
    CHECK(inside.size() == 3);
    CHECK(std::is_sorted(inside.begin(), inside.end()));
    seen.insert(inside);
  }
  CHECK(seen.size() == 10); // 5 choose 3
  CHECK(random_majority({4, {{0}, {1}, {2}, {3}}, {0}}, rng).size() == 3);
}

TEST_CASE("a partition's majority may include dead replicas") {
  random_source rng(3, 0);
  std::set<std::vector<replica_id>> seen;
  for (int i = 0; i < 300; ++i)
    seen.insert(random_majority({5, {{1}, {2}}, no_replica}, rng));
  CHECK(seen.size() == 10);
}

TEST_CASE("an easy partition has the leader in a random majority") {
  random_source rng(4, 0);
  std::set<std::vector<replica_id>> seen;
  for (int i = 0; i < 300; ++i) {
    const auto inside = majority_with_leader({5, all_replicas, {3}}, rng);
    CHECK(inside.size() == 3);
    CHECK(std::count(inside.begin(), inside.end(), replica_id{3}) == 1);
    seen.insert(inside);
  }
  CHECK(seen.size() == 6); // 4 choose 2
}

TEST_CASE("a partition drops the messages that cross it until it heals") {
  lossy_network links(0, {1, 0});
  using outcome = lossy_network::outcome;
  CHECK_FALSE(links.partitioned());
  CHECK(links.inside({4}));
  links.partition({{0}, {1}, {2}});
  CHECK(links.partitioned());
  CHECK(links.decide({0}, {1}) == outcome::delivered);
  CHECK(links.decide({3}, {4}) == outcome::delivered);
  CHECK(links.decide({0}, {3}) == outcome::partitioned);
  CHECK(links.decide({3}, {0}) == outcome::partitioned);
  CHECK(links.decide({0}, {0}) == outcome::partitioned); // reproduces a quirk of the course simulator
  CHECK(links.decide({3}, {3}) == outcome::delivered);
  links.heal();
  CHECK(links.decide({0}, {3}) == outcome::delivered);
}

TEST_CASE("the message loss rate matches drops") {
  lossy_network links(0.3, {1, 0});
  int lost = 0;
  for (int i = 0; i < 10000; ++i)
    lost += links.decide({0}, {1}) == lossy_network::outcome::dropped ? 1 : 0;
  CHECK(lost > 2800);
  CHECK(lost < 3200);
}

} // namespace troupe::test::course_events_test
