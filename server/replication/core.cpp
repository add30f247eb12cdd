#include "server/replication/core.hpp"

namespace troupe::replication {

bool core::on_role_changed(const raft::soft_state& state) {
  const auto previous = std::exchange(context_.soft_state, state);
  reads.lease().reset();
  if (state.leader == previous.leader && state.term == previous.term)
    return false;
  leader.on_leader_changed();
  reads.on_leader_changed();
  members.on_leader_changed();
  if (context_.has_leader()) {
    time.poll_clocks();
    writes.on_new_leader();
  }
  return true;
}

void core::on_forward_request(replica_id from, cluster::forward_request request) {
  send(leader.on_forward_request(from, std::move(request)));
}

void core::send(std::optional<proposer::rejection> rejected) {
  if (rejected && rejected->to == context_.self())
    writes.on_rejected(rejected->round);
  else if (rejected)
    context_.send(rejected->to, cluster::forward_rejected{rejected->round});
}

bool core::try_to_lead() {
  if (leader.is_ready() || !context_.is_leader() ||
      context_.applied.progress.applied_term() != context_.soft_state.term || !time.prepare_to_lead())
    return false;
  for (auto& [from, request] : leader.become_ready())
    on_forward_request(from, std::move(request));
  members.publish_members();
  return true;
}

bool core::send_batches() {
  writes.forward();
  const bool are_reads_confirmed = reads.request_for_waiting_reads();
  reads.ask_raft();
  return are_reads_confirmed;
}

} // namespace troupe::replication
