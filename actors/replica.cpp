#include "actors/replica.hpp"

#include "actors/raft.hpp"
#include "actors/state/key_value_store.hpp"
#include "actors/trace/traced_request.hpp"

namespace troupe::actors {

namespace {

raft_setup make_raft_setup(const replica_setup& setup) {
  raft_setup raft{.self = setup.self,
                  .initial_config = setup.members,
                  .options = setup.raft,
                  .recovered = {},
                  .after_step = setup.after_step,
                  .commit_window_bytes = setup.commit_window_bytes};
  // The router owns the live state machine, so the Raft actor gets its readers from an empty one.
  raft.options.make_snapshot_reader = [make = setup.make_state, limit = setup.router.max_cached_reply_bytes] {
    return exactly_once(make(), limit).make_snapshot_reader();
  };
  return raft;
}

host& with_traced_requests(host& node_host) {
  node_host.pack_entry = trace::pack_request;
  return node_host;
}

} // namespace

std::unique_ptr<state_machine> make_key_value_store() { return std::make_unique<key_value_store>(); }

replica::replica(caf::actor_system& system, replica_setup& setup, std::shared_ptr<replica_handles> handles)
    : node(system, handles, make_raft_setup(setup), *setup.disk, with_traced_requests(setup.host)),
      handles_(std::move(handles)) {
  handles_->router = spawn<actors::router>(system, actor_kind::router, handles_, setup.self,
                                           setup.make_state(), setup.router, setup.host);
  handles_->network =
      spawn<network_adapter>(system, actor_kind::network, handles_, setup.transports, setup.host);
  handles_->raft_listener = handles_->router;
  handles_->peer_network = handles_->network;
  handles_->request_path = handles_->network;
  caf::anon_send(handles_->network, actors::start{});
  start();
}

void replica::receive(std::string bytes) {
  send_from_transport(handles_->network, datagram{std::move(bytes)});
}

void replica::receive(raft::received message) { send_from_transport(handles_->raft, std::move(message)); }

void replica::receive(std::vector<client_request> requests) {
  send_from_transport(handles_->router, client_requests{std::move(requests)});
}

} // namespace troupe::actors
