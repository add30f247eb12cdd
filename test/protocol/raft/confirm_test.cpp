// ReadIndex rounds that do not wait for disks (docs/design/reads.md).

#include "test/support/core_fixture.hpp"

namespace troupe::test::confirm_test {

namespace {

raft::options without_lease() { return {.lease = 0ms, .commit_notice_delay = 0ms, .retry_min = 100ms}; }

/// A leader whose followers all understand `confirm_request`.
struct confirming_leader : core_fixture {
  explicit confirming_leader(std::size_t size = 3, const raft::options& opts = without_lease())
      : core_fixture(size, opts) {
    become_leader();
    step(raft::apply_progress{{}, {}, voters(9).voters});
  }
  /// The recipients of the last step's requests.
  std::vector<std::size_t> asked() const {
    std::vector<std::size_t> nodes;
    for (std::size_t node = 0; node < 9; ++node)
      if (!sent<confirm_request>(node).empty())
        nodes.push_back(node);
    return nodes;
  }
  /// Starts a round, and returns the reply that it needs.
  confirm_reply read(std::uint64_t id) {
    step(raft::read_index{{id}});
    REQUIRE_FALSE(asked().empty());
    const auto request = only_sent<confirm_request>(asked().front());
    return {request.term, request.sequence};
  }
  /// Returns the number of reads that the reply releases.
  std::size_t confirm(std::size_t from, confirm_reply reply) {
    return receive(from, reply).ready_reads.size();
  }
};

using nodes = std::vector<std::size_t>;

} // namespace

TEST_SUITE_BEGIN("confirmations");

// ---- the follower

TEST_CASE("a follower confirms before its term and its entries are durable, but acknowledges nothing") {
  core_fixture node;
  node.auto_persist = false;
  CHECK(node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1}))).send_now.empty());
  node.receive(1, confirm_request{{1}, {2}});
  CHECK(node.effects.send_after_persist.empty());
  CHECK(node.sent() == 1);
  CHECK(node.only_sent<confirm_reply>(1).sequence == sequence_number{2});
}

TEST_CASE("a request for confirmation does not postpone an election") {
  core_fixture node;
  const auto deadline = node.receive(1, make_append(1, 1, {}, 0)).next_deadline;
  node.advance(node->settings().election_timeout_min - 1ns);
  CHECK(node.receive(1, confirm_request{{1}, {2}}).next_deadline == deadline);
  node.advance(1ns);
  node.receive(2, make_vote_request(2, {}));
  CHECK(node->voted_for() == id_of(2));
}

TEST_CASE("pitfall 20: a replica in a later term does not confirm, and tells the leader its term") {
  core_fixture node(3, {}, make_stored_state(2, id_of(2)));
  node.receive(1, confirm_request{{1}, {7}});
  CHECK(node.sent() == 1);
  CHECK(node.only_sent<append_rejected>(1).term == term_number{2});
  CHECK(node.only_sent<append_rejected>(1).sequence == sequence_number{});
}

// ---- the leader

TEST_CASE("a round asks just enough voters, and needs each of them") {
  confirming_leader node(5);
  const auto reply = node.read(7);
  const auto asked = node.asked();
  REQUIRE(asked.size() == 2);
  CHECK(node.sent() == 2);
  CHECK(node.confirm(asked[0], reply) == 0);
  CHECK(node.confirm(asked[0], reply) == 0);
  CHECK(node.confirm(asked[1], reply) == 1);
}

TEST_CASE("pitfall 20: a confirmation counts only for the reads that arrived before its request") {
  confirming_leader node;
  const auto first = node.read(7);
  node.step(raft::read_index{{8}});
  CHECK(node.sent() == 0);
  CHECK(node.confirm(2, first) == 1);
  const auto second = node.only_sent<confirm_request>(2);
  CHECK(node.confirm(1, first) == 0);
  CHECK(node.confirm(2, first) == 0);
  CHECK(node.confirm(2, {second.term, second.sequence + 1}) == 0);
  CHECK(node.confirm(2, {second.term, second.sequence}) == 1);
}

TEST_CASE("pitfall 20: a confirmation of another term releases no read") {
  confirming_leader node;
  const auto reply = node.read(7);
  CHECK(node.confirm(1, {reply.term - 1, reply.sequence}) == 0);
  CHECK(node.confirm(1, {reply.term + 1, reply.sequence}) == 0);
  CHECK(node.effects.rejected_reads.size() == 1);
}

TEST_CASE("pitfall 25: only the voters of the active configuration are asked, and count") {
  confirming_leader node;
  node.step(raft::reconfigure{{voters(2).voters, {id_of(2)}}});
  const auto reply = node.read(7);
  CHECK(node.asked() == nodes{1});
  CHECK(node.confirm(2, reply) == 0);
  CHECK(node.confirm(8, reply) == 0);
  CHECK(node.confirm(1, reply) == 1);
}

TEST_CASE("a leader that is removing itself needs a majority of the others") {
  confirming_leader node;
  node.step(raft::reconfigure{{{id_of(1), id_of(2)}, {}}});
  const auto reply = node.read(7);
  CHECK(node.asked() == nodes{1, 2});
  CHECK(node.confirm(1, reply) == 0);
  CHECK(node.confirm(2, reply) == 1);
}

TEST_CASE("a late round asks all voters that have not confirmed, and the next one those that did") {
  confirming_leader node(5);
  const auto reply = node.read(7);
  const auto asked_at = node.now();
  REQUIRE(node.asked() == nodes{3, 4});
  node.confirm(3, reply);
  node.time_out();
  CHECK(node.now() == asked_at + node->settings().retry_min);
  CHECK(node.asked() == nodes{1, 2, 4});
  CHECK(node.confirm(1, reply) == 1);
  node.read(8);
  CHECK(node.asked() == nodes{1, 3});
}

TEST_CASE("a round avoids a voter whose connection has closed") {
  confirming_leader node;
  node.confirm(2, node.read(7));
  node.step(raft::connection_closed{id_of(2)});
  node.read(8);
  CHECK(node.asked() == nodes{1});
}

TEST_CASE("a round uses appends while a voter might not understand the request") {
  confirming_leader node;
  node.step(raft::apply_progress{{}, {}, {id_of(0), id_of(1)}});
  node.step(raft::read_index{{7}});
  CHECK(node.asked().empty());
  CHECK(node.sent() == 1);
  node.accept({1, 2});
  CHECK(node.effects.ready_reads.size() == 1);
}

TEST_CASE("pitfall 21: a confirmation extends no lease") {
  confirming_leader node(3, {});
  const auto lease = node->lease_until();
  node.advance(node->settings().lease);
  REQUIRE(node.confirm(1, node.read(7)) == 1);
  CHECK(node.effects.ready_reads.front().until == never);
  CHECK(node->lease_until() == lease);
}

TEST_CASE("pitfall 9: confirmations commit nothing, and do not keep a leader whose followers' disks hang") {
  confirming_leader node;
  const auto commit = node->commit_index();
  const auto step_down_at = node.now() + node->response_timeout();
  node.propose("v");
  for (std::uint64_t id = 1; node.now() < step_down_at; ++id, node.advance(100ms)) {
    const auto reply = node.read(id);
    CHECK(node.confirm(1, reply) + node.confirm(2, reply) == 1);
  }
  CHECK(node->commit_index() == commit);
  node.step(raft::deadline_passed{});
  CHECK(node->role() == raft::role_kind::follower);
}

TEST_SUITE_END();

} // namespace troupe::test::confirm_test
