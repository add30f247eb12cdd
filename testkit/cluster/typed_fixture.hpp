#pragma once
// The doctest fixture for a struct:
//
//   TEST_CASE_FIXTURE(troupe::testkit::typed_fixture<counter>, "a total survives its leader") {
//     execute(add{5});
//     crash_leader();
//     CHECK(execute(get{}) == 5);
//   }

#include "troupe/testkit/cluster/doctest_fixture.hpp"
#include "troupe/testkit/cluster/doctest_typed_printing.hpp"
#include "troupe/testkit/cluster/typed_cluster.hpp"

namespace troupe::testkit {

/// A `typed_cluster` that verifies itself, like `cluster_fixture`.
template <class State, std::size_t Replicas = 3, std::uint64_t Seed = 1>
using typed_fixture = cluster_fixture<Replicas, Seed, typed_cluster<State>>;

} // namespace troupe::testkit
