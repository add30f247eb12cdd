// Every peer message, in every role, from an earlier term. Sequence numbers restart in each term, so each one
// is tried.

#include "test/support/core_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::stale_message_test {

namespace {

constexpr term_number current_term{3};

/// The most tempting message of each type. A new type does not compile until it is listed.
struct sample {
  peer_message operator()(const pre_vote_request&) const { return pre_vote_request{term + 1, {9}, term}; }
  peer_message operator()(const pre_vote_reply&) const { return pre_vote_reply{term, term + 1, true}; }
  peer_message operator()(const vote_request&) const { return vote_request{term, {9}, term, true}; }
  peer_message operator()(const vote_reply&) const { return vote_reply{term, true, {2}}; }
  peer_message operator()(const append_request&) const {
    return append_request{term, sequence, {2}, {1}, {3}, {make_log_entry(term.value, 3)}};
  }
  peer_message operator()(const append_accepted&) const { return append_accepted{term, sequence, {4}}; }
  peer_message operator()(const append_rejected&) const { return append_rejected{term, sequence, {}, {1}}; }
  peer_message operator()(const commit_notice&) const { return commit_notice{term, {2}}; }
  peer_message operator()(const timeout_now&) const { return timeout_now{term}; }
  peer_message operator()(const snapshot_chunk&) const {
    return make_chunk(term.value, sequence.value, {9, 1}, 0, "data", true);
  }
  peer_message operator()(const snapshot_reply&) const { return snapshot_reply{term, sequence, 0, {4}}; }
  peer_message operator()(const lease_request&) const { return lease_request{term, sequence}; }
  peer_message operator()(const lease_promise&) const { return lease_promise{term, sequence}; }
  peer_message operator()(const confirm_request&) const { return confirm_request{term, sequence}; }
  peer_message operator()(const confirm_reply&) const { return confirm_reply{term, sequence}; }

  term_number term;
  sequence_number sequence;
};

template <class... Messages>
std::vector<peer_message> one_of_each(const std::variant<Messages...>&) {
  return {Messages{}...};
}

/// A replica of the current term that is waiting for something from replica 1.
struct waiting_replica : core_fixture {
  explicit waiting_replica(raft::role_kind role)
      : core_fixture(3,
                     {.lease = 0ms,
                      .on_demand_lease = 60ms,
                      .promise_time = 75ms,
                      .replication = raft::replication_mode::all_followers},
                     make_stored_state(role >= raft::role_kind::candidate ? 2 : 3, no_replica, {1, 1})) {
    switch (role) {
    case raft::role_kind::follower:
      receive(1, make_append(3, 1, {2, 1}, 0));
      break;
    case raft::role_kind::pre_candidate:
      time_out();
      break;
    case raft::role_kind::candidate:
      campaign();
      break;
    case raft::role_kind::leader:
      become_leader();
      step(raft::apply_progress{{}, {}, voters(3).voters});
      step(raft::renew_lease{1});
      propose("a");
      propose("b");
    }
    REQUIRE((*this)->term() == current_term);
  }

  std::string state() {
    const auto& node = **this;
    auto text = fmt::format("{} {} {} {} {} {} {}", to_string(node.role()), node.term().value,
                            node.voted_for().value, node.commit_index().value, node.log().last_index().value,
                            node.lease_until().since_start.count(), node.next_deadline().since_start.count());
    return node.as_leader()
               ? fmt::format("{} {} {}", text, progress_of(1).match.value, progress_of(1).next.value)
               : text;
  }

  bool is_moved_by(const peer_message& message) {
    const auto before = state();
    receive(1, message);
    return state() != before || !effects.ready_reads.empty() || !effects.write.empty() ||
           effects.lost_entries || !sent<lease_promise>(1).empty() || !sent<confirm_reply>(1).empty() ||
           !sent<append_accepted>(1).empty() || !sent<snapshot_reply>(1).empty() ||
           std::ranges::any_of(sent<vote_reply>(1), &vote_reply::granted) ||
           std::ranges::any_of(sent<pre_vote_reply>(1), &pre_vote_reply::granted);
  }
};

bool moves_any_role(const peer_message& type, term_number term) {
  using enum raft::role_kind;
  const auto unused = waiting_replica(leader)->as_leader()->next_sequence;
  for (const auto role : {follower, pre_candidate, candidate, leader})
    for (sequence_number sequence; sequence <= unused; ++sequence)
      if (waiting_replica(role).is_moved_by(std::visit(sample{term, sequence}, type)))
        return true;
  return false;
}

} // namespace

TEST_CASE(
    "a message of an earlier term confirms no read, grants no lease, moves no index and starts no election") {
  for (const auto& type : one_of_each(peer_message())) {
    CAPTURE(type.index());
    CHECK_FALSE(moves_any_role(type, current_term - 1));
    CHECK_MESSAGE(moves_any_role(type, current_term), "the sample would do nothing in any term");
  }
}

TEST_CASE("a message of a later term deposes a leader, unless it asks for a pre-vote") {
  for (const auto& type : one_of_each(peer_message())) {
    CAPTURE(type.index());
    waiting_replica node(raft::role_kind::leader);
    node.receive(1, std::visit(sample{current_term + 1, {1}}, type));
    CHECK((node->role() == raft::role_kind::leader) == std::holds_alternative<pre_vote_request>(type));
    CHECK(node.effects.ready_reads.empty());
  }
}

} // namespace troupe::test::stale_message_test
