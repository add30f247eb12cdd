#include "testkit/cluster/simulation/virtual_network.hpp"

#include "testkit/cluster/api/usage_error.hpp"

#include <doctest/doctest.h>

namespace troupe::test::virtual_network_test {

using namespace std::chrono_literals;
using testkit::delivery_status;

constexpr replica_id a{0}, b{1}, c{2};

struct three_ends {
  three_ends() { network.links.set_quality({.delay = 1ms, .jitter = {}}); }
  testkit::virtual_network::transit send(replica_id from, replica_id to, std::size_t bytes = 1) {
    return network.send(from, to, std::string(bytes, 'x'), instant{1s});
  }

  testkit::virtual_network network{3, {}, 1};
};

TEST_CASE_FIXTURE(three_ends, "virtual network: a cut drops one direction of one link") {
  network.links.cut_one_way(a, b);
  CHECK(to_string(send(a, b).status) == "partitioned");
  CHECK(send(a, b).earliest() == never);
  CHECK(send(b, a).arrival == instant{1001ms});
  CHECK(send(a, c).arrival == instant{1001ms});
}

TEST_CASE_FIXTURE(three_ends, "virtual network: messages queue behind each other on a throttled link") {
  network.links.set_quality(a, b, testkit::link_quality{.delay = {}, .jitter = {}, .bandwidth = 1'000});
  CHECK(send(a, b, 500).arrival == instant{1500ms});
  CHECK(send(a, b, 100).arrival == instant{1600ms});
  CHECK(send(a, c, 100).arrival == instant{1001ms});
}

TEST_CASE_FIXTURE(three_ends, "virtual network: a link loses and duplicates its share of messages") {
  network.links.set_quality({.loss = 0.5, .duplicate = 0.5});
  std::map<delivery_status, int> counts;
  for (int i = 0; i < 2'000; ++i) {
    const auto sent = send(a, b);
    ++counts[sent.status];
    REQUIRE((sent.arrival == never) == (sent.status == delivery_status::lost));
    REQUIRE((sent.copy_arrival != never) == (sent.status == delivery_status::duplicated));
  }
  CHECK(std::abs(counts[delivery_status::lost] - 1'000) < 120);
  CHECK(std::abs(counts[delivery_status::duplicated] - 500) < 100);
}

TEST_CASE_FIXTURE(three_ends, "virtual network: a held message waits until it is taken") {
  network.links.hold(true);
  CHECK(send(a, b, 3).earliest() == never);
  CHECK(network.links.take(network.held_view().at(0).number).bytes == "xxx");
  CHECK(network.held_view().empty());
  testkit::virtual_network connections(3, {.can_hold = false}, 1);
  CHECK_THROWS_AS(connections.links.hold(true), testkit::usage_error);
}

} // namespace troupe::test::virtual_network_test
