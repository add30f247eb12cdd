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
// The destructor fails the test on any invariant violation or wrong reply.

#include "testkit/cluster/cluster.hpp"

#include <doctest/doctest.h>

namespace troupe {

template <std::size_t Replicas, std::uint64_t Seed = 1>
class cluster_of : public cluster {
 public:
  cluster_of() : cluster({.replicas = Replicas, .seed = Seed}) {}
  ~cluster_of() {
    for (const auto& broken : verify())
      if (!expected(broken))
        FAIL_CHECK(broken);
  }

  /// For tests that violate an invariant on purpose. Checks that a violation with this prefix has occurred,
  /// and keeps it from failing the test.
  void expect_violation(const std::string& rule) {
    expected_.push_back(rule);
    const auto all = verify();
    CHECK_MESSAGE(std::any_of(all.begin(), all.end(), [&](const auto& v) { return v.starts_with(rule); }),
                  "expected violation did not occur: ", rule);
  }

 private:
  bool expected(const std::string& broken) const {
    return std::any_of(expected_.begin(), expected_.end(),
                       [&](const auto& rule) { return broken.starts_with(rule); });
  }

  std::vector<std::string> expected_;
};

} // namespace troupe
