#include "testkit/cluster/checkers/election_judge.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>

namespace troupe {

void election_judge::started(const replica_view& r) {
  if (r.core.voted_for() != nobody)
    last_[r.id.value].voted = r.core.term(); // cast by an earlier incarnation
}

void election_judge::stepped(const replica_view& r) {
  judge_choice(r);
  judge_campaign(r);
  judge_leader(r);
}

void election_judge::sent(const replica_view& r, replica_id to, const peer_message& message) {
  if (const auto* request = std::get_if<vote_request>(&message))
    campaigns_.try_emplace({r.id, request->term}, *request);
  if (const auto* reply = std::get_if<vote_reply>(&message); reply && reply->granted)
    judge_vote(r.id, to, reply->term);
}

/// The election restriction (section 5.4.1).
void election_judge::judge_choice(const replica_view& r) {
  const auto& c = r.core;
  auto& voted = last_[r.id.value].voted;
  if (c.voted_for() == nobody || c.voted_for() == r.id || voted == c.term())
    return;
  voted = c.term();
  const auto found = campaigns_.find({c.voted_for(), c.term()});
  if (found == campaigns_.end())
    return; // the test forged the request
  const auto& asked = found->second;
  if (std::tuple(asked.last_term, asked.last_index) < std::tuple(c.log().last_term(), c.log().last_index()))
    report_(
        fmt::format("election restriction: {} (last index {}, term {}) votes for {} (last index {}, term {})",
                    to_string(r.id), c.log().last_index().value, c.log().last_term().value,
                    to_string(c.voted_for()), asked.last_index.value, asked.last_term.value));
}

/// A candidate that cannot persist its own vote cannot win, and its rising terms would disrupt other
/// candidates.
void election_judge::judge_campaign(const replica_view& r) const {
  const auto stored = r.storage.hard_state().term;
  if (r.core.role() == raft::role_kind::candidate && r.core.term() > stored + 1)
    report_(
        fmt::format("candidate persists its previous term: {} campaigns in term {}, but has stored term {}",
                    to_string(r.id), r.core.term().value, stored.value));
}

/// Section 5.2. Every vote except the leader's own must have been sent in a message.
void election_judge::judge_leader(const replica_view& r) {
  const auto term = r.core.term();
  if (r.core.role() != raft::role_kind::leader || std::exchange(last_[r.id.value].led, term) == term)
    return;
  const auto& voters = members_.members_of(r.id).voters;
  const auto votes = std::count_if(voters.begin(), voters.end(), [&](replica_id v) {
    const auto told = votes_.find({v, term});
    return v == r.id || (told != votes_.end() && told->second.contains(r.id));
  });
  if (static_cast<std::size_t>(votes) <= voters.size() / 2)
    report_(fmt::format("leader has a majority of votes: {} became leader in term {} with {} of {}",
                        to_string(r.id), term.value, votes, voters.size()));
}

/// A granted vote is binding for the whole term, even across restarts.
void election_judge::judge_vote(replica_id voter, replica_id candidate, term_number term) {
  auto& told = votes_[{voter, term}];
  if (told.insert(candidate).second && told.size() > 1)
    report_(fmt::format("one vote per term: in term {}, {} votes for {} after voting for {}", term.value,
                        to_string(voter), to_string(candidate),
                        to_string(*told.begin() == candidate ? *std::next(told.begin()) : *told.begin())));
}

} // namespace troupe
