#include "actors/server.hpp"

#include "actors/log_store/log_store.hpp"
#include "actors/network/network_adapter.hpp"
#include "actors/raft/raft.hpp"

namespace troupe::actors {

raft::options server_raft_options(const server_timeouts& timeouts) {
  using namespace std::chrono_literals;
  constexpr std::size_t mebibyte = 1 << 20;
  raft::options options;
  options.election_timeout_min = timeouts.election;
  options.election_timeout_max = timeouts.election * 13 / 9; // 900 to 1,300 ms by default
  options.heartbeat_interval = timeouts.heartbeat;
  // A read waits this long for a dead follower before the leader asks another one.
  options.retry_min = std::min(timeouts.heartbeat, 250ms);
  options.lease = 0ms; // leases are unsafe: the clock of a suspended machine may stop
  options.replicate_to_all = true;
  options.reliable_transport = true;
  options.max_timeout_scale = 16;
  // A response counts only while its request is in the window, so heartbeats must not push it out too soon.
  const auto heartbeats_in_flight = options.max_timeout_scale * timeouts.election / timeouts.heartbeat;
  options.max_inflight_messages =
      std::max(options.max_inflight_messages, static_cast<std::size_t>(heartbeats_in_flight));
  options.max_append_bytes = mebibyte;
  options.max_entry_bytes = 40 * mebibyte; // the largest command plus overhead
  options.max_inflight_bytes = 64 * mebibyte;
  options.max_uncommitted_entries = 1 << 17;
  options.max_uncommitted_bytes = 320 * mebibyte;
  options.snapshots_are_text = false;
  options.max_snapshot_bytes = std::size_t{1} << 40;
  options.snapshot_rate = 32 * mebibyte;
  return options;
}

server::server(caf::actor_system& client_system, caf::actor_system& raft_system, server_setup setup)
    : actors_(std::make_shared<actors::actor_handles>()) {
  const auto self = setup.self.id;
  setup.host.self = self;
  const auto make_cluster = [make = setup.make_state, initial_members = setup.initial_members] {
    return std::make_unique<cluster::cluster_state>(make(), initial_members);
  };
  setup.raft.make_snapshot_reader = [=] { return make_cluster()->make_snapshot_reader(); };
  auto stored = setup.disk->load(); // may throw, so load before spawning
  raft_setup core{
      self, {setup.initial_members, {}}, setup.raft, std::move(stored), std::move(setup.after_step), true};
  const auto& spawned = actors_;
  spawned->raft =
      raft_system.spawn<raft_runner>(spawned, std::move(core), setup.host); // first, as it may throw
  spawned->log_store = raft_system.spawn<log_store>(spawned, setup.disk, setup.host);
  spawned->peer_network = raft_system.spawn<network_adapter>(spawned, setup.transports, setup.host);
  router_ = client_system.spawn<server_router>(spawned, std::move(setup.self), setup.session, make_cluster(),
                                               setup.router, setup.host);
  spawned->router = router_;
  spawned->network = client_system.spawn<network_adapter>(spawned, setup.transports, setup.host);
  caf::anon_send(spawned->peer_network, start{});
  caf::anon_send(spawned->raft, start{});
}

void server::receive(std::vector<client_request> requests) {
  const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(actors_->router, client_requests{std::move(requests)});
}

void server::receive(raft::received message) {
  const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(actors_->raft, std::move(message));
}

void server::receive(replica_id from, cluster::message message) {
  const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(router_, from_peer{from, std::move(message)});
}

void server::transfer_leadership() { caf::anon_send(actors_->raft, actors::transfer_leadership{no_replica}); }

const server_router& server::router() const {
  return *static_cast<const server_router*>(caf::actor_cast<caf::abstract_actor*>(actors_->router));
}

const raft::core& server::core() const {
  return static_cast<const raft_runner*>(caf::actor_cast<caf::abstract_actor*>(actors_->raft))->core();
}

void server::stop() {
  const auto send_exit = [](const auto& actor) {
    caf::anon_send_exit(caf::actor_cast<caf::actor>(actor), caf::exit_reason::user_shutdown);
  };
  send_exit(actors_->router);
  send_exit(actors_->network);
  send_exit(actors_->peer_network);
  send_exit(actors_->raft);
  send_exit(actors_->log_store);
}

} // namespace troupe::actors
