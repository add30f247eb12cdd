#pragma once
// The doctest fixture for a struct:
//
//   TEST_CASE_FIXTURE(troupe::testkit::typed_fixture<counter>, "a total survives its leader") {
//     REQUIRE(cluster.execute(add{5}));
//     cluster.crash_leader();
//     CHECK(cluster.execute(get{}) == 5);
//   }

#include "troupe/testkit/cluster/api/doctest_typed_printing.hpp"
#include "troupe/testkit/cluster/doctest_fixture.hpp"
#include "troupe/testkit/cluster/typed_cluster.hpp"

namespace troupe::testkit {

/// Has a `typed_cluster` that verifies itself, like `cluster_fixture`. That is a member, because the
/// functions of a base class would hide the commands that have their names, such as `get`.
template <class State, std::size_t Replicas = 3, std::uint64_t Seed = 1>
struct typed_fixture {
  typed_fixture() = default;
  explicit typed_fixture(cluster_options options) : cluster(std::move(options)) {}

  cluster_fixture<Replicas, Seed, typed_cluster<State>> cluster;
};

} // namespace troupe::testkit
