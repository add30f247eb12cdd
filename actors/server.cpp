#include "actors/server.hpp"

#include "actors/log_store/log_store.hpp"
#include "actors/network/network.hpp"
#include "actors/raft/raft.hpp"

namespace troupe::actors {

raft::options raft_options_of_servers(const server_timeouts& timeouts) {
  using namespace std::chrono_literals;
  constexpr std::size_t mebibyte = 1 << 20;
  raft::options o;
  o.election_timeout_min = timeouts.election;
  o.election_timeout_max = timeouts.election * 13 / 9; // 900 to 1,300 ms by default
  o.heartbeat_interval = timeouts.heartbeat;
  // A read waits this long for a dead follower before the leader asks another one.
  o.retry_min = std::min(timeouts.heartbeat, 250ms);
  o.lease = 0ms; // leases are unsafe: the clock of a suspended machine may stop
  o.tells_all = true;
  o.reliable_transport = true;
  o.max_timeout_scale = 16;
  // A response counts only while its request is in the window, so heartbeats must not push it out too soon.
  const auto heartbeats_in_flight = o.max_timeout_scale * timeouts.election / timeouts.heartbeat;
  o.window_messages = std::max(o.window_messages, static_cast<std::size_t>(heartbeats_in_flight));
  o.max_append_bytes = mebibyte;
  o.max_entry_bytes = 40 * mebibyte; // the largest command plus overhead
  o.window_bytes = 64 * mebibyte;
  o.max_uncommitted_entries = 1 << 17;
  o.max_uncommitted_bytes = 320 * mebibyte;
  o.snapshots_are_text = false;
  o.max_snapshot_bytes = std::size_t{1} << 40;
  o.snapshot_rate = 32 * mebibyte;
  return o;
}

server::server(caf::actor_system& clients, caf::actor_system& replicas, server_setup setup)
    : rooms_(std::make_shared<actors::rooms>()) {
  const auto self = setup.self.id;
  setup.host.self = self;
  const auto make_cluster = [make = setup.make_state, founders = setup.founders] {
    return std::make_unique<nodes::cluster_state>(make(), founders);
  };
  setup.raft.make_snapshot_reader = [=] { return make_cluster()->make_reader(); };
  auto found = setup.disk->load(); // may throw, so load before spawning
  raft_setup core{self, {setup.founders, {}}, setup.raft, std::move(found), std::move(setup.after_step),
                  true};
  const auto& r = rooms_;
  r->raft = replicas.spawn<raft_runner>(r, std::move(core), setup.host); // first, as it may throw
  r->log_store = replicas.spawn<log_store>(r, setup.disk, setup.host);
  r->links = replicas.spawn<network>(r, setup.outside, setup.host);
  router_ = clients.spawn<server_router>(r, std::move(setup.self), setup.session, make_cluster(),
                                         setup.router, setup.host);
  r->router = router_;
  r->network = clients.spawn<network>(r, setup.outside, setup.host);
  caf::anon_send(r->links, start{});
  caf::anon_send(r->raft, start{});
}

void server::receive(std::vector<client_request> list) {
  const trace::within edge({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(rooms_->router, client_requests{std::move(list)});
}

void server::receive(raft::received m) {
  const trace::within edge({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(rooms_->raft, std::move(m));
}

void server::receive(replica_id from, nodes::message m) {
  const trace::within edge({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(router_, from_server{from, std::move(m)});
}

void server::hand_over() { caf::anon_send(rooms_->raft, actors::hand_over{nobody}); }

const server_router& server::router() const {
  return *static_cast<const server_router*>(caf::actor_cast<caf::abstract_actor*>(rooms_->router));
}

const raft::core& server::core() const {
  return static_cast<const raft_runner*>(caf::actor_cast<caf::abstract_actor*>(rooms_->raft))->core();
}

void server::stop() {
  const auto end = [](const auto& actor) {
    caf::anon_send_exit(caf::actor_cast<caf::actor>(actor), caf::exit_reason::user_shutdown);
  };
  end(rooms_->router);
  end(rooms_->network);
  end(rooms_->links);
  end(rooms_->raft);
  end(rooms_->log_store);
}

} // namespace troupe::actors
