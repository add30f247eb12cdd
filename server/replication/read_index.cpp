#include "server/replication/read_index.hpp"

#include "server/cluster/session.hpp"

namespace troupe::replication {

read_index::read_index(const context& node, const proposer& leader, timekeeper& time)
    : context_(node), leader_(leader), time_(time), queue_(cluster::initial_request_id(node.config.session)),
      lease_(node.read_clock, node.host.boot_clock ? node.host.boot_clock : node.read_clock) {}

// ---- at the reader's node

bool read_index::request_for_waiting_reads() {
  const auto id = context_.has_leader() ? queue_.start_request() : std::nullopt;
  if (id)
    send_request(*id);
  return id && !queue_.pending_id();
}

void read_index::retransmit_if_due() {
  if (const auto id = queue_.pending_id();
      id && context_.has_leader() && context_.now() >= sent_at_ + context_.config.retransmit_timeout)
    send_request(*id);
}

void read_index::send_request(std::uint64_t id) {
  sent_at_ = context_.now();
  const cluster::read_index_request request{id, context_.soft_state.term};
  if (context_.is_leader())
    on_request(context_.self(), request);
  else
    context_.send(context_.soft_state.leader, request);
}

void read_index::on_response(const cluster::read_index_response& response) {
  time_.observe(response.log_time);
  queue_.on_read_index(response.id, response.read_index);
}

void read_index::on_leader_changed() {
  // Start the pending request anew. The request names this node's term as its confirmation. Raft may have
  // left that term before it was sent.
  queue_.abandon_request();
  unasked_ = {};
  requests_.clear();
}

// ---- at the leader

void read_index::on_request(replica_id from, const cluster::read_index_request& request) {
  if (lease_.confirm_read())
    return respond(from, request.id);
  if (!context_.is_leader())
    return;
  const auto id = ++last_raft_id_;
  requests_.emplace_hint(requests_.end(), id, received_request{from, request.id});
  if (from == context_.self())
    unasked_.ids.push_back(id);
  else
    unasked_.forwarded.push_back({id, from, request.term});
}

void read_index::ask_raft() {
  if (!leader_.is_ready())
    return;
  if (!unasked_.empty())
    context_.out.reads = std::exchange(unasked_, {});
  if (lease_.needs_renewal()) {
    lease_.begin_renewal(++last_raft_id_);
    context_.out.lease_renewal = {last_raft_id_};
  }
}

/// Answers the request or ends the lease renewal that Raft has confirmed. Raft sends its commits before it
/// confirms a read, so `context::commit` is a valid read index.
void read_index::on_ready(const raft::read_ready& ready) {
  const auto until = context_.is_up_to_date() ? ready.until : never;
  if (const auto found = requests_.extract(ready.id)) {
    respond(found.mapped().from, found.mapped().id);
    if (found.mapped().from == context_.self() && until != never)
      lease_.grant(until);
  }
  lease_.end_renewal(ready.id, until);
}

/// Forgets a request that Raft has rejected, and requeues this node's reads. Other nodes ask again after
/// their timeout, or when they learn of the new leader.
void read_index::on_rejected(std::uint64_t id) {
  requests_.erase(id);
  lease_.end_renewal(id, never);
  queue_.abandon_request();
}

void read_index::respond(replica_id to, std::uint64_t id) {
  if (to == context_.self())
    queue_.on_read_index(id, context_.commit);
  else
    context_.send(to, cluster::read_index_response{id, context_.commit, time_.log_time()});
}

} // namespace troupe::replication
