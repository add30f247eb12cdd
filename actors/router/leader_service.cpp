#include "actors/router/leader_service.hpp"

namespace troupe::actors {

void leader_service::on_leader_changed() {
  is_ready_ = false;
  deferred_.clear();
  pending_reads_.clear();
  rejected_rounds_.clear();
}

void leader_service::advance() {
  const bool is_caught_up = context_.is_leader() && context_.state.applied_term() == context_.soft_state.term;
  const bool becomes_ready = !is_ready_ && is_caught_up && time_.prepare_to_lead();
  if (auto offset = time_.take_offset_proposal())
    propose({context_.self(), 0, {}}, std::move(*offset));
  if (!becomes_ready)
    return;
  is_ready_ = true;
  admission_.reset();
  for (auto& [from, writes] : std::exchange(deferred_, {}))
    on_message(from, std::move(writes));
}

// ---- writes

void leader_service::on_message(replica_id from, cluster::forward_request message) {
  if (!context_.is_leader())
    return;
  if (!is_ready_) {
    std::erase_if(deferred_, [&](const auto& deferred) {
      return deferred.first == from && deferred.second.round < message.round;
    });
    deferred_.emplace_back(from, std::move(message));
    return;
  }
  for (auto& write : message.writes) {
    auto id = cluster::decode_write_id(write.command);
    if (!id)
      continue;
    const auto verdict = id->sequence == 0 ? cluster::admission_result::admitted
                                           : admission_.admit(*id, context_.state.cluster());
    if (verdict == cluster::admission_result::duplicate)
      continue;
    if (verdict == cluster::admission_result::gap)
      return reject(from, message.round);
    time_.before_proposal(write);
    propose({from, message.round, std::move(*id)}, std::move(write));
  }
}

void leader_service::propose(pending_proposal origin, client_request write) {
  pending_proposals_.push_back(std::move(origin));
  context_.output.proposals.requests.push_back(std::move(write));
}

void leader_service::on_outcome(const raft::proposal_outcome& outcome) {
  const auto proposal = std::move(pending_proposals_.front());
  pending_proposals_.pop_front();
  if (outcome.reason == raft::reject_reason::none)
    return;
  if (proposal.id.sequence != 0)
    admission_.roll_back(proposal.id);
  reject(proposal.from, proposal.round);
}

void leader_service::reject(replica_id from, std::uint64_t round) {
  if (std::exchange(rejected_rounds_[from], round) != round)
    context_.send(from, cluster::forward_rejected{round});
}

// ---- reads

void leader_service::on_message(replica_id from, const cluster::read_index_request& request) {
  if (!context_.is_leader())
    return;
  pending_reads_.emplace_hint(pending_reads_.end(), ++last_read_id_, pending_read{from, request.id});
  context_.output.reads.ids.push_back(last_read_id_);
}

bool leader_service::on_read_ready(std::uint64_t id, log_index commit) {
  const auto found = pending_reads_.extract(id);
  if (!found)
    return false;
  const auto& read = found.mapped();
  context_.send(read.from, cluster::read_index_response{read.id, commit, time_.log_time()});
  return read.from == context_.self();
}

} // namespace troupe::actors
