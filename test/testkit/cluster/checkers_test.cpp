// Unit tests of the invariant checkers, driven by handwritten events.

#include "testkit/cluster/checkers/commit_checker.hpp"
#include "testkit/cluster/checkers/election_checker.hpp"
#include "testkit/cluster/checkers/lease_checker.hpp"
#include "testkit/cluster/checkers/request_checker.hpp"
#include "testkit/cluster/checkers/storage_checker.hpp"

#include <doctest/doctest.h>

namespace troupe::test::checkers_test {

using namespace std::chrono_literals;

namespace {

constexpr replica_id self{0};
constexpr replica_id peer_a{1};
constexpr replica_id peer_b{2};

/// One of three replicas, with empty storage. Collects the reported violations.
struct checker_fixture {
  static constexpr std::size_t replicas = 3;

  testkit::violation_handler report = [this](const std::string& violation) {
    violations.push_back(violation.substr(0, violation.find(':')));
  };
  testkit::replica_view view() const { return {self, core, storage, clock, now}; }
  /// Returns the names of the invariants violated since the last call.
  std::vector<std::string> take_violations() { return std::exchange(violations, {}); }

  instant now{10s};
  raft::configuration members{{self, peer_a, peer_b}, {}};
  raft::core core{self, members, {}, now};
  actors::memory_storage storage;
  testkit::virtual_clock clock;
  raft::invariant_checker raft_checker{members};
  std::vector<std::string> violations;
};

using invariant_names = std::vector<std::string>;

} // namespace

TEST_CASE("checkers: a replica votes for one candidate per term") {
  checker_fixture fixture;
  testkit::election_checker checker(fixture.raft_checker, fixture.report);
  checker.on_send(fixture.view(), peer_a, vote_reply{{5}, true, {}});
  checker.on_send(fixture.view(), peer_a, vote_reply{{5}, true, {}});
  checker.on_send(fixture.view(), peer_b, vote_reply{{5}, false, {}});
  checker.on_send(fixture.view(), peer_b, vote_reply{{6}, true, {}});
  CHECK(fixture.take_violations() == invariant_names{});
  checker.on_send(fixture.view(), peer_b, vote_reply{{5}, true, {}});
  CHECK(fixture.take_violations() == invariant_names{"one vote per term"});
}

TEST_CASE("checkers: votes and acknowledgements must be durable before they are sent") {
  checker_fixture fixture;
  testkit::storage_checker checker(300ms, fixture.report);
  fixture.storage.apply({raft::hard_state{{5}, peer_a}, nullptr, std::nullopt, {}});
  checker.on_send(fixture.view(), peer_a, vote_reply{{5}, true, {}});
  checker.on_send(fixture.view(), peer_a, append_accepted{{5}, {1}, {0}});
  checker.on_send(fixture.view(), peer_b, append_accepted{{4}, {1}, {9}}); // from an earlier term
  CHECK(fixture.take_violations() == invariant_names{});
  checker.on_send(fixture.view(), peer_b, vote_reply{{5}, true, {}});
  checker.on_send(fixture.view(), peer_b, append_accepted{{5}, {1}, {1}});
  checker.on_send(fixture.view(), peer_b, vote_request{{6}, {}, {}, false});
  CHECK(fixture.take_violations() == invariant_names(3, "persist before sending"));
}

TEST_CASE("checkers: a newly committed entry must be stored on a majority") {
  checker_fixture fixture;
  std::size_t holders = 2;
  testkit::commit_checker checker(
      {1}, fixture.raft_checker, [&](replica_id id, log_index, term_number) { return id.value < holders; },
      fixture.report);
  fixture.raft_checker.on_start(fixture.core);
  const auto commit = [&](std::uint64_t index) {
    raft::effects effects;
    effects.committed.push_back(
        std::make_shared<raft::entry>(raft::entry{fixture.core.term(), {index}, raft::no_op{}}));
    checker.on_step(fixture.view(), effects);
  };
  commit(2);
  CHECK(fixture.take_violations() == invariant_names{});
  holders = 1;
  commit(2); // again, by another replica
  CHECK(fixture.take_violations() == invariant_names{});
  commit(3);
  CHECK(fixture.take_violations() == invariant_names{"committed entries are stored on a majority"});
}

TEST_CASE("checkers: leader stickiness forbids votes, except in a leadership transfer") {
  checker_fixture fixture;
  testkit::lease_checker checker(
      150ms, [](replica_id) { return instant{}; }, fixture.report);
  checker.on_step(
      fixture.view(),
      fixture.core.step(fixture.now, raft::received{peer_a, append_request{{5}, {1}, {}, {}, {}, {}}}));
  checker.on_send(fixture.view(), peer_a, append_accepted{{5}, {1}, {}});
  checker.on_send(fixture.view(), peer_b, vote_reply{{6}, true, {}});
  CHECK(fixture.take_violations() == invariant_names{"leader stickiness"});
  raft::effects transfer;
  transfer.send_now.push_back({peer_b, timeout_now{{5}}});
  checker.on_step({peer_a, fixture.core, fixture.storage, fixture.clock, fixture.now}, transfer);
  checker.on_send({peer_b, fixture.core, fixture.storage, fixture.clock, fixture.now}, self,
                  vote_request{{6}, {}, {}, true});
  checker.on_send(fixture.view(), peer_b, vote_reply{{6}, true, {}});
  CHECK(fixture.take_violations() == invariant_names{});
  checker.on_send(fixture.view(), peer_b, vote_reply{{7}, true, {}});
  CHECK(fixture.take_violations() == invariant_names{"leader stickiness"});
  fixture.now = fixture.now + 150ms;
  checker.on_send(fixture.view(), peer_b, vote_reply{{7}, true, {}});
  CHECK(fixture.take_violations() == invariant_names{});
}

TEST_CASE("checkers: a request may get one reply per delivery, plus one") {
  checker_fixture fixture;
  testkit::request_checker checker(fixture.replicas, fixture.raft_checker, fixture.report);
  const request_id id{"C000", "M1"};
  checker.on_start(fixture.view());
  checker.on_receive(self, client_request{id, {"GET", "k"}});
  checker.on_reply(fixture.view(), client_ok{id, ""});
  checker.on_reply(fixture.view(), client_ok{id, ""});
  CHECK(fixture.take_violations() == invariant_names{});
  checker.on_reply(fixture.view(), client_ok{id, ""});
  CHECK(fixture.take_violations() == invariant_names{"one reply per delivery"});
  checker.on_start(fixture.view());
  checker.on_reply(fixture.view(), client_ok{id, ""});
  CHECK(fixture.take_violations() == invariant_names{});
}

} // namespace troupe::test::checkers_test
