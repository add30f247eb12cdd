#pragma once
// A cluster fixture for doctest:
//
//   TEST_CASE_FIXTURE(troupe::testkit::cluster_fixture<5>, "a crashed leader is replaced") {
//     elect();
//     put("k", "v");
//     crash_leader();
//     CHECK(get("k") == "v");
//   }
//
// The nodes are course replicas. For servers, include server/sim/server_cluster.hpp and pass
// `server_cluster` as the third argument. The destructor fails the test on any invariant violation or wrong
// reply.

#include "testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::testkit {

template <std::size_t Replicas, std::uint64_t Seed = 1, class Cluster = test_cluster>
class cluster_fixture : public Cluster {
 public:
  cluster_fixture() : Cluster({.replicas = Replicas, .seed = Seed}) {}
  ~cluster_fixture() { // NOLINT(modernize-use-override): not every `Cluster` has a virtual destructor
    for (const auto& violation : this->verify())
      if (!is_expected(violation))
        FAIL_CHECK(violation);
  }

  /// For tests that violate an invariant on purpose. Checks that a violation with this prefix has occurred,
  /// and keeps it from failing the test.
  void expect_violation(const std::string& prefix) {
    expected_.push_back(prefix);
    const auto all = this->verify();
    CHECK_MESSAGE(std::any_of(all.begin(), all.end(),
                              [&](const auto& violation) { return violation.starts_with(prefix); }),
                  "expected violation did not occur: ", prefix);
  }

 private:
  bool is_expected(const std::string& violation) const {
    return std::any_of(expected_.begin(), expected_.end(),
                       [&](const auto& prefix) { return violation.starts_with(prefix); });
  }

  std::vector<std::string> expected_;
};

} // namespace troupe::testkit
