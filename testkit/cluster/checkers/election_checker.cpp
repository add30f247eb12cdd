#include "testkit/cluster/checkers/election_checker.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>

namespace troupe::testkit {

void election_checker::on_start(const replica_view& replica) {
  if (replica.core.voted_for() != no_replica)
    last_[replica.id].voted = replica.core.term(); // cast by an earlier incarnation
}

void election_checker::on_step(const replica_view& replica) {
  check_election_restriction(replica);
  check_campaign(replica);
  check_leader(replica);
}

void election_checker::on_send(const replica_view& replica, replica_id to, const peer_message& message) {
  if (const auto* request = std::get_if<vote_request>(&message))
    campaigns_.try_emplace({replica.id, request->term}, *request);
  if (const auto* reply = std::get_if<vote_reply>(&message); reply && reply->granted)
    check_vote(replica.id, to, reply->term);
}

/// The election restriction (section 5.4.1).
void election_checker::check_election_restriction(const replica_view& replica) {
  const auto& core = replica.core;
  auto& voted = last_[replica.id].voted;
  if (core.voted_for() == no_replica || core.voted_for() == replica.id || voted == core.term())
    return;
  voted = core.term();
  const auto found = campaigns_.find({core.voted_for(), core.term()});
  if (found == campaigns_.end())
    return; // the test forged the request
  const auto& request = found->second;
  if (std::tuple(request.last_term, request.last_index) <
      std::tuple(core.log().last_term(), core.log().last_index()))
    report_(
        fmt::format("election restriction: {} (last index {}, term {}) votes for {} (last index {}, term {})",
                    to_string(replica.id), core.log().last_index().value, core.log().last_term().value,
                    to_string(core.voted_for()), request.last_index.value, request.last_term.value));
}

/// A candidate that cannot persist its own vote cannot win, and its rising terms would disrupt other
/// candidates.
void election_checker::check_campaign(const replica_view& replica) const {
  const auto stored = replica.storage.hard_state().term;
  if (replica.core.role() == raft::role_kind::candidate && replica.core.term() > stored + 1)
    report_(
        fmt::format("candidate persists its previous term: {} campaigns in term {}, but has stored term {}",
                    to_string(replica.id), replica.core.term().value, stored.value));
}

/// Section 5.2. Every vote except the leader's own must have been sent in a message.
void election_checker::check_leader(const replica_view& replica) {
  const auto term = replica.core.term();
  if (replica.core.role() != raft::role_kind::leader || std::exchange(last_[replica.id].led, term) == term)
    return;
  const auto& voters = raft_checker_.members_of(replica.id).voters;
  const auto votes = std::count_if(voters.begin(), voters.end(), [&](replica_id voter) {
    const auto granted = votes_.find({voter, term});
    return voter == replica.id || (granted != votes_.end() && granted->second.contains(replica.id));
  });
  if (static_cast<std::size_t>(votes) <= voters.size() / 2)
    report_(fmt::format("leader has a majority of votes: {} became leader in term {} with {} of {}",
                        to_string(replica.id), term.value, votes, voters.size()));
}

/// A granted vote is binding for the whole term, even across restarts.
void election_checker::check_vote(replica_id voter, replica_id candidate, term_number term) {
  auto& granted = votes_[{voter, term}];
  if (granted.insert(candidate).second && granted.size() > 1)
    report_(fmt::format(
        "one vote per term: in term {}, {} votes for {} after voting for {}", term.value, to_string(voter),
        to_string(candidate),
        to_string(*granted.begin() == candidate ? *std::next(granted.begin()) : *granted.begin())));
}

} // namespace troupe::testkit
