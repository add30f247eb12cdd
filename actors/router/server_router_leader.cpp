// Peer messages and the router's leader duties: proposing forwarded writes and serving ReadIndex requests.

#include "actors/router/server_router.hpp"
#include "protocol/cluster/session.hpp"
#include "store/relative_ttl.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::actors {

void server_router::on_peer_message(from_peer& message) {
  if (auto* writes = std::get_if<cluster::forward_request>(&message.message))
    on_forward_request(message.from, std::move(*writes));
  else if (const auto* rejection = std::get_if<cluster::forward_rejected>(&message.message))
    on_forward_rejected(rejection->round);
  else if (const auto* read_request = std::get_if<cluster::read_index_request>(&message.message))
    on_read_index_request({message.from, read_request->id});
  else if (const auto* read_response = std::get_if<cluster::read_index_response>(&message.message))
    on_read_index_response(*read_response);
  else if (const auto* request = std::get_if<cluster::clock_request>(&message.message))
    send_to_peer(message.from, clock_.respond(*request, clock_context(now())));
  else if (const auto* response = std::get_if<cluster::clock_response>(&message.message))
    clock_.receive(message.from, message.from == soft_state_.leader, *response, now());
  else if (auto* removal = std::get_if<cluster::removed_notice>(&message.message))
    stop_reason_ = std::move(removal->reason);
}

void server_router::on_read_index_response(const cluster::read_index_response& response) {
  clock_.observe(response.log_time, now());
  reads_.on_read_index(response.id, response.read_index);
}

void server_router::on_forward_request(replica_id from, cluster::forward_request message) {
  if (!is_leader()) // the sender retransmits when it learns of the new leader
    return;
  if (!leader_ready_) {
    std::erase_if(deferred_, [&](const auto& deferred) {
      return deferred.first == from && deferred.second.round < message.round;
    });
    deferred_.emplace_back(from, std::move(message));
    return;
  }
  for (auto& pending : message.writes) {
    const auto sequence = cluster::sequence_of(pending.command).value_or(0);
    const auto verdict =
        sequence == 0 ? cluster::admission_result::admitted : admission_.admit(pending, cluster_);
    if (verdict == cluster::admission_result::duplicate)
      continue;
    if (verdict == cluster::admission_result::gap)
      return reject_forward(from, message.round);
    if (!clock_.is_synchronized() && store::may_set_relative_ttl(pending.command.args())) {
      clock_.discard_downtime();
      host_.log(log_level::warning, "a TTL may be set before a majority of the clocks agrees; "
                                    "the downtime will not count against existing TTLs");
    }
    pending_proposals_.push_back({from, message.round, sequence});
    proposals_.requests.push_back(std::move(pending));
  }
}

/// Once a new leader has applied all earlier terms, proposes the writes that it deferred until then.
void server_router::propose_deferred() {
  if (leader_ready_ || !is_leader() || state_.applied_term() != soft_state_.term || !prepare_leader_clock())
    return;
  leader_ready_ = true;
  raft_members_version_ = UINT64_MAX;
  admission_.reset();
  for (auto& [from, writes] : std::exchange(deferred_, {}))
    on_forward_request(from, std::move(writes));
}

void server_router::log_replacement(replica_id old_id) {
  if (const auto* const member = cluster_.find_replacement(old_id))
    host_.log(log_level::warning, fmt::format("node {} (id {}) has lost data; its new id is {}", member->name,
                                              to_string(old_id), to_string(member->id)));
}

void server_router::reject_forward(replica_id from, std::uint64_t round) {
  if (std::exchange(rejected_rounds_[from], round) == round)
    return;
  if (from == self_.id)
    on_forward_rejected(round);
  else
    send_to_peer(from, cluster::forward_rejected{round});
}

void server_router::on_proposal_outcome(const raft::proposal_outcome& outcome) {
  const auto proposal = pending_proposals_.front();
  pending_proposals_.pop_front();
  if (outcome.reason == raft::reject_reason::none)
    return;
  admission_.roll_back(std::string(cluster::session_of(outcome.id)), proposal.sequence);
  reject_forward(proposal.from, proposal.round);
}

void server_router::on_read_index_request(pending_read_index request) {
  if (!is_leader())
    return;
  pending_read_indexes_.emplace_hint(pending_read_indexes_.end(), ++last_read_id_, request);
  read_requests_.ids.push_back(last_read_id_);
}

/// Responds with the read index. The router has already applied everything that Raft had committed.
void server_router::on_read_ready(const raft::read_ready& ready) {
  const auto found = pending_read_indexes_.find(ready.id);
  if (found == pending_read_indexes_.end())
    return;
  const auto [from, id] = found->second;
  pending_read_indexes_.erase(found);
  if (from != self_.id)
    return send_to_peer(from, cluster::read_index_response{id, state_.applied(), log_time()});
  reads_.on_read_index(id, state_.applied());
  if (ready.until != never)
    lease_until_ = ready.until;
}

} // namespace troupe::actors
