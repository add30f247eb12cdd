#include "testkit/cluster/checkers/lease_judge.hpp"

#include "protocol/raft/invariants.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe {

void lease_judge::stepped(const replica_view& r, const raft::effects& e) {
  note_messages(r, e.send_now);
  note_messages(r, e.send_once_stored);
  judge_lease(r);
}

void lease_judge::note_messages(const replica_view& r, const std::vector<raft::outgoing>& messages) {
  for (const auto& [to, message] : messages) {
    if (std::holds_alternative<timeout_now>(message))
      called_.try_emplace({to, r.core.term() + 1}, false);
    auto& m = replicas_[r.id.value];
    if (const auto answered = raft::answered_by(message); answered && *answered > m.answered) {
      m.answered = *answered;
      m.leader_heard = r.shown();
    }
  }
}

void lease_judge::sent(const replica_view& r, replica_id to, const peer_message& message) {
  if (const auto* request = std::get_if<vote_request>(&message)) {
    if (const auto called = called_.find({r.id, request->term}); called != called_.end())
      called->second = request->transfer;
  } else if (const auto* reply = std::get_if<vote_reply>(&message); reply && reply->granted) {
    judge_vote(r, to, reply->term);
  } else if (const auto* rejected = std::get_if<append_rejected>(&message);
             std::holds_alternative<append_accepted>(message) ||
             std::holds_alternative<snapshot_reply>(message) ||
             // Such a rejection also extends the lease
             (rejected && rejected->sequence != sequence_number{})) {
    note_loyalty(r, to);
  }
}

void lease_judge::note_loyalty(const replica_view& r, replica_id leader) {
  if (r.core.known_leader() != leader)
    return;
  auto& m = replicas_[r.id.value];
  m.loyal_until = std::max(m.loyal_until, m.leader_heard + loyalty_);
  m.loyal_in = r.core.term();
}

/// An acknowledgement is binding for as long as the leader's lease can last, even across restarts.
void lease_judge::judge_vote(const replica_view& r, replica_id candidate, term_number term) const {
  const auto& m = replicas_[r.id.value];
  const auto shown = r.shown();
  if (m.loyal_in >= term || shown >= m.loyal_until)
    return;
  if (const auto called = called_.find({candidate, term}); called != called_.end() && called->second)
    return;
  report_(fmt::format("leader stickiness: {} votes for {} in term {}, {} us before its promise to the leader "
                      "of term {} expires",
                      to_string(r.id), to_string(candidate), term.value,
                      (m.loyal_until - shown).count() / 1000, m.loyal_in.value));
}

/// At most one replica may hold a lease at any instant. Leases are in local time, so convert them to true
/// time.
void lease_judge::judge_lease(const replica_view& r) {
  const auto* l = r.core.as_leader();
  auto& until = replicas_[r.id.value].lease_until;
  until = l && r.core.commit_index() >= l->term_start ? r.clock.when_shown(r.core.lease_until()) : long_ago;
  if (until <= r.now)
    return;
  for (std::size_t i = 0; i < replicas_.size(); ++i)
    if (const replica_id other{static_cast<std::uint16_t>(i)}; other != r.id)
      if (const auto others = reads_until(other); others > r.now)
        report_(fmt::format(
            "one lease holder at a time: {} holds a lease of term {} for {} us more, {} for {} us",
            to_string(r.id), r.core.term().value, (until - r.now).count() / 1000, to_string(other),
            (others - r.now).count() / 1000));
}

/// The later of the Raft core's and the router's lease expiry.
instant lease_judge::reads_until(replica_id id) const {
  return std::max(replicas_[id.value].lease_until, by_router_(id));
}

} // namespace troupe
