// What a callback submits while its node is destroyed, or afterwards.

#include "actors/disk/posix_file_system.hpp"
#include "test/node/node_fixture.hpp"

#include <atomic>

namespace troupe::test::late_callback_test {

namespace {

/// Chains of writes, each of which is submitted by the callback of the one before.
struct chains : node_fixture {
  ~chains() { nodes[0].reset(); }
  void follow(std::size_t remaining) {
    submit({"SET", "k", "v"}, [this, remaining](const reply&) {
      if (remaining > 1)
        follow(remaining - 1);
      ++replies;
    });
  }

  std::function<void(command, std::function<void(reply)>)> submit =
      nodes[0].emplace(options_of(0, 1)).submitter();
  std::atomic<std::size_t> replies = 0;
};

} // namespace

TEST_CASE_FIXTURE(chains, "late callbacks: every write of a chain is answered") {
  constexpr std::size_t length = 1'000;
  SUBCASE("the node is destroyed meanwhile") {
    submit({"GET", "k"}, [this](const reply&) {
      eventually([this] { // the destructor has nothing left to do but to wait for this callback
        return !disk::posix_file_system(directory / "a", disk::posix_file_system::access::unlocked)
                    .is_locked_by_other_process();
      });
      follow(length);
    });
    nodes[0].reset();
  }
  SUBCASE("a callback destroys the node") {
    submit({"GET", "k"}, [this](const reply&) {
      nodes[0].reset();
      follow(length);
    });
    eventually([this] { return replies == length; });
  }
  SUBCASE("the node is gone") {
    nodes[0].reset();
    follow(length);
  }
  CHECK(replies == length);
}

TEST_CASE_FIXTURE(chains, "late callbacks: endless retries end, however many there are") {
  const auto began = std::chrono::steady_clock::now();
  for (int chain = 0; chain < 100; ++chain)
    follow(SIZE_MAX);
  nodes[0].reset();
  follow(SIZE_MAX);
  CHECK(std::chrono::steady_clock::now() - began < std::chrono::milliseconds(hang_timeout_ms));
}

} // namespace troupe::test::late_callback_test
