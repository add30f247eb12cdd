#include "testkit/cluster/simulated_node.hpp"

#include "actors/disk/metadata_file.hpp"

#include <utility>

namespace troupe::testkit {

networked_cluster::simulated_node::simulated_node(networked_cluster& cluster, virtual_node& machine)
    : cluster_(cluster), machine_(machine), runtime_(make_setup(), *machine.storage.disk, *this) {
  runtime_.start();
  if (actors())
    cluster_.on_replica_started(*actors());
}

networked_cluster::simulated_node::~simulated_node() {
  const bool has_power = !machine_.storage.disk->is_interrupted();
  for (const auto& end : ends_)
    if (const auto open = end.lock())
      open->close(has_power);
  for (const auto& [ticket, number] : pending_)
    cluster_.abandon(number);
  for (const auto& [ticket, result] : pending_admin_)
    result->reply = {outcome::unknown, "the node has crashed"};
}

actors::node_runtime_setup networked_cluster::simulated_node::make_setup() {
  return {.identity = cluster_.identity_of(machine_.id),
          .session = {cluster_.session_rng_.below(UINT64_MAX) + 1},
          .raft_thread = cluster_.scheduler(),
          .router_thread = cluster_.scheduler(),
          .make_state = cluster_.settings().make_state,
          .host = cluster_.make_host(machine_),
          .raft = cluster_.next_raft_options(),
          .router = cluster_.settings().router,
          .max_call_time = cluster_.max_call_time_,
          .founding_delay = cluster_.founding_delay_,
          .after_step = [this](const raft::core& core, const raft::effects& effects) {
            cluster_.after_step(machine_, core, effects);
          }};
}

std::uint64_t networked_cluster::simulated_node::checksum() const {
  return troupe::checksum(runtime_.replica()->router().state());
}

void networked_cluster::simulated_node::on_idle() {
  if (actors())
    cluster_.check_idle(machine_, *actors());
}

// ---- input

void networked_cluster::simulated_node::input(std::function<void()> action) {
  if (machine_.is_suspended(node_thread::raft) || !queued_input_.empty())
    queued_input_.emplace_back(std::move(action), trace::current);
  else
    run(action);
}

void networked_cluster::simulated_node::run(const std::function<void()>& action) {
  if (!machine_.is_alive)
    return;
  const bool was_founding = actors() == nullptr;
  {
    const caller_scope scope(cluster_, caller::actor);
    action();
  }
  if (was_founding && actors()) {
    cluster_.on_replica_started(*actors());
    cluster_.on_actors_started(machine_);
  }
}

void networked_cluster::simulated_node::read_queued_input() {
  for (; !machine_.is_suspended(node_thread::raft) && !queued_input_.empty(); queued_input_.pop_front()) {
    const trace::context_scope arrival(queued_input_.front().second);
    run(queued_input_.front().first);
  }
  cluster_.run_until_idle(); // last, because the node may crash meanwhile, which destroys this object
}

void networked_cluster::simulated_node::schedule(duration delay, std::function<void()> action) {
  const trace::context_scope unrelated({});
  cluster_.schedule_for(machine_.id,
                        std::max(machine_.clock.from_local(now() + delay), cluster_.now() + delay / 100),
                        [this, due = std::move(action)] { input(due); });
}

// ---- requests

std::string networked_cluster::simulated_node::submit(request_number number) {
  const auto ticket = ++last_ticket_;
  const auto& cmd = cluster_.requests_[number].command;
  auto mid = runtime_.id_of(ticket).mid;
  actors::submission request{ticket, cmd, cluster_.is_read(cmd), now() + cluster_.request_timeout_};
  pending_.emplace(ticket, number);
  const trace::context_scope trace_scope(trace::current);
  cluster_.trace_submission(number, mid);
  pass_on(std::move(request));
  return mid;
}

std::shared_ptr<const networked_cluster::admin_result>
networked_cluster::simulated_node::submit_admin(command cmd) {
  pass_on({++last_ticket_, std::move(cmd), false, now() + cluster_.request_timeout_, {}, {true}});
  return pending_admin_[last_ticket_] = std::make_shared<admin_result>();
}

void networked_cluster::simulated_node::pass_on(actors::submission request) {
  cluster_.schedule_for(machine_.id, cluster_.now(),
                        [this, due = std::move(request)] { input([this, due] { runtime_.submit({due}); }); });
}

void networked_cluster::simulated_node::on_comparison(actors::request_ticket ticket,
                                                      state_comparison result) {
  if (const auto found = pending_admin_.extract(ticket))
    *found.mapped() = {reply{outcome::ok, {}}, std::move(result)};
}

void networked_cluster::simulated_node::on_reply(actors::request_ticket ticket, reply result) {
  if (!machine_.is_alive)
    return;
  if (const auto found = pending_.extract(ticket))
    cluster_.complete(found.mapped(), std::move(result));
  else if (const auto admin = pending_admin_.extract(ticket))
    admin.mapped()->reply = std::move(result);
  else
    cluster_.add_violation(fmt::format("one reply per request: {} has answered {} again",
                                       to_string(machine_.id), runtime_.id_of(ticket).mid));
}

// ---- the machine

actors::storage& networked_cluster::simulated_node::open_log(const disk::log_identity& identity) {
  cluster_.on_has_id(machine_, identity);
  if (!disk::file_exists(*machine_.storage.disk,
                         disk::identity_name)) // a virtual_log would create it only later
    disk::disk_log(*machine_.storage.disk, identity, small_segments).take_recovered_state();
  return cluster_.open_log(machine_, identity.cluster_name);
}

void networked_cluster::simulated_node::on_sending(replica_id to, const peer_message& message) {
  if (machine_.is_alive)
    cluster_.check_message(machine_, to, message);
}

void networked_cluster::simulated_node::on_receiving(const actors::peer_events& events) {
  for (const auto& event : events.list)
    if (const auto* const received = std::get_if<raft::received>(&event))
      cluster_.stickiness_checker().on_receive(machine_.member, *received);
    else if (const auto* const closed = std::get_if<raft::connection_closed>(&event))
      cluster_.stickiness_checker().on_connection_closed(machine_.member, closed->peer);
}

// ---- connections

/// Takes a round trip, or fails after a second if the link is cut.
void networked_cluster::simulated_node::dial(const actors::endpoint& peer) {
  const auto& links = cluster_.network_;
  const auto self = machine_.id, other = cluster_.machine_at(peer.address);
  if (links.is_cut(self, other) || links.is_cut(other, self))
    return schedule(std::chrono::seconds(1),
                    [this, peer] { runtime_.peers().on_dial_failed(peer, "timed out"); });
  schedule(links.quality(self, other).delay + links.quality(other, self).delay,
           [this, peer] { finish_dial(peer); });
}

void networked_cluster::simulated_node::finish_dial(const actors::endpoint& peer) {
  const auto other = cluster_.machine_at(peer.address);
  auto* const remote = cluster_.node_at(other);
  if (!remote)
    return runtime_.peers().on_dial_failed(peer, "Connection refused");
  const auto own_end = make_end(other);
  const auto remote_end = remote->make_end(machine_.id);
  virtual_connection::join(own_end, remote_end);
  cluster_.schedule_for(other, cluster_.now(), [remote, remote_end] {
    remote->input([remote, remote_end] { remote->runtime_.peers().on_accepted(remote_end); });
  });
  runtime_.peers().on_dialed(peer, own_end);
}

/// The destructor closes the result, which then no longer refers to this object.
std::shared_ptr<virtual_connection> networked_cluster::simulated_node::make_end(replica_id remote) {
  std::erase_if(ends_, [](const auto& end) { return end.expired() || end.lock()->is_closed(); });
  auto end =
      std::make_shared<virtual_connection>(*cluster_.medium_, machine_.id, remote, [this](auto action) {
        input([this, due = std::move(action)] { due(runtime_.peers()); });
      });
  ends_.push_back(end);
  return end;
}

void networked_cluster::simulated_node::reset_connections() {
  for (const auto& end : ends_)
    if (const auto open = end.lock())
      open->reset();
}

void networked_cluster::simulated_node::silence_connections(bool inbound) {
  for (const auto& end : ends_)
    if (const auto open = end.lock())
      open->silence(inbound);
}

} // namespace troupe::testkit
