#include "testkit/cluster/checkers/lease_checker.hpp"

#include "protocol/raft/invariants.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

void lease_checker::on_step(const replica_view& replica, const raft::effects& effects) {
  record_messages(replica, effects.send_now);
  record_messages(replica, effects.send_after_persist);
  check_lease(replica);
}

void lease_checker::record_messages(const replica_view& replica,
                                    const std::vector<raft::outgoing>& messages) {
  for (const auto& [to, message] : messages) {
    if (std::holds_alternative<timeout_now>(message))
      transferees_.try_emplace({to, replica.core.term() + 1}, false);
    auto& state = replicas_[replica.id];
    if (const auto* promise = std::get_if<lease_promise>(&message)) {
      state.promised_until = replica.local_time() + replica.core.settings().promise_time;
      state.promised_term = promise->term;
    }
    if (const auto acknowledged = raft::responded_message_id(message);
        acknowledged && *acknowledged > state.acknowledged) {
      state.acknowledged = *acknowledged;
      state.last_leader_contact = replica.local_time();
    }
  }
}

void lease_checker::on_send(const replica_view& replica, replica_id to, const peer_message& message) {
  if (const auto* request = std::get_if<vote_request>(&message)) {
    if (const auto transferee = transferees_.find({replica.id, request->term});
        transferee != transferees_.end())
      transferee->second = request->transfer;
    check_promise(replica, replica.id, request->term);
  } else if (const auto* reply = std::get_if<vote_reply>(&message); reply && reply->granted) {
    check_vote(replica, to, reply->term);
    check_promise(replica, to, reply->term);
  } else if (const auto* rejected = std::get_if<append_rejected>(&message);
             std::holds_alternative<append_accepted>(message) ||
             std::holds_alternative<snapshot_reply>(message) ||
             // A rejection with a sequence number also extends the lease.
             (rejected && rejected->sequence != sequence_number{})) {
    record_stickiness(replica, to);
  }
}

void lease_checker::record_stickiness(const replica_view& replica, replica_id leader) {
  if (replica.core.known_leader() != leader)
    return;
  auto& state = replicas_[replica.id];
  state.sticky_until = std::max(state.sticky_until, state.last_leader_contact + stickiness_);
  state.sticky_term = replica.core.term();
  state.sticky_message = state.acknowledged;
}

void lease_checker::on_receive(replica_id id, const raft::received& received) {
  auto& latest = replicas_[id].received[received.from];
  if (const auto* append = std::get_if<append_request>(&received.message))
    latest = std::max(latest, message_id{append->term, append->sequence});
  else if (const auto* chunk = std::get_if<snapshot_chunk>(&received.message))
    latest = std::max(latest, message_id{chunk->term, chunk->sequence});
}

void lease_checker::on_connection_closed(replica_id id, replica_id peer) {
  auto& state = replicas_[id];
  state.released = std::max(state.released, state.received[peer]);
}

/// An acknowledgement is binding for as long as the leader's lease can last, even across restarts.
void lease_checker::check_vote(const replica_view& replica, replica_id candidate, term_number term) {
  const auto& state = replicas_[replica.id];
  const auto local_now = replica.local_time();
  if (state.sticky_term >= term || local_now >= state.sticky_until)
    return;
  if (state.released != message_id{} && state.sticky_message <= state.released)
    return;
  if (is_transferee(candidate, term))
    return;
  report_(fmt::format("leader stickiness: {} votes for {} in term {}, {} us before its promise to the leader "
                      "of term {} expires",
                      to_string(replica.id), to_string(candidate), term.value,
                      (state.sticky_until - local_now).count() / 1000, state.sticky_term.value));
}

void lease_checker::check_promise(const replica_view& replica, replica_id candidate, term_number term) {
  const auto& state = replicas_[replica.id];
  const auto local_now = replica.local_time();
  if (state.promised_term < term && local_now < state.promised_until && !is_transferee(candidate, term))
    report_(fmt::format("a lease promise is kept: {} votes for {} in term {}, {} us too early",
                        to_string(replica.id), to_string(candidate), term.value,
                        (state.promised_until - local_now).count() / 1000));
}

bool lease_checker::is_transferee(replica_id candidate, term_number term) const {
  const auto transferee = transferees_.find({candidate, term});
  return transferee != transferees_.end() && transferee->second;
}

/// At most one replica may hold a lease at any instant. Leases are in local time, so convert them to true
/// time.
void lease_checker::check_lease(const replica_view& replica) {
  const auto* leader = replica.core.as_leader();
  auto& until = replicas_[replica.id].lease_until;
  until = leader && replica.core.commit_index() >= leader->term_start
              ? replica.clock.from_local(replica.core.lease_until())
              : distant_past;
  if (until <= replica.now)
    return;
  for (const auto& [other, state] : replicas_)
    if (other != replica.id) // its router may believe in a lease for longer than its core
      if (const auto other_expiry = std::max(state.lease_until, router_expiry_(other));
          other_expiry > replica.now)
        report_(fmt::format(
            "one lease holder at a time: {} holds a lease of term {} for {} us more, {} for {} us",
            to_string(replica.id), replica.core.term().value, (until - replica.now).count() / 1000,
            to_string(other), (other_expiry - replica.now).count() / 1000));
}

} // namespace troupe::testkit
