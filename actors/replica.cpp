#include "actors/replica.hpp"

#include "actors/log_store/log_store.hpp"
#include "actors/network/network_adapter.hpp"
#include "actors/raft/raft.hpp"
#include "store/keyspace.hpp"

namespace troupe::actors {

namespace {

template <class Actor, class Handle>
const Actor& actor_ref(const Handle& handle) {
  return *static_cast<const Actor*>(caf::actor_cast<caf::abstract_actor*>(handle));
}

} // namespace

std::unique_ptr<state_machine> make_keyspace() {
  return std::make_unique<store::keyspace>(store::string_mode::utf8);
}

replica::replica(caf::actor_system& system, replica_setup setup)
    : actors_(std::make_shared<actors::actor_handles>()) {
  const auto self = setup.self;
  setup.host.self = self;
  // The router owns the live state machine, so the Raft actor gets its readers from an empty one.
  setup.raft.make_snapshot_reader = [make = setup.make_state] {
    return exactly_once(make()).make_snapshot_reader();
  };
  auto stored = setup.disk->load(); // may throw, so load before spawning
  raft_setup core{self, std::move(setup.members), setup.raft, std::move(stored), std::move(setup.after_step)};
  const auto& spawned = actors_;
  spawned->raft = system.spawn<raft_runner>(spawned, std::move(core), setup.host); // first, as it may throw
  spawned->log_store = system.spawn<log_store>(spawned, setup.disk, setup.host);
  spawned->router = system.spawn<actors::router>(spawned, self, setup.make_state(), setup.router, setup.host);
  spawned->network = system.spawn<network_adapter>(spawned, setup.transports, setup.host);
  spawned->peer_network = spawned->network;
  caf::anon_send(spawned->network, start{});
  caf::anon_send(spawned->raft, start{});
}

void replica::receive(std::string bytes) {
  const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(actors_->network, datagram{std::move(bytes)});
}

void replica::receive(raft::received message) {
  const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(actors_->raft, std::move(message));
}

void replica::receive(std::vector<client_request> requests) {
  const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
  caf::anon_send(actors_->router, client_requests{std::move(requests)});
}

void replica::stop() {
  for (const auto& actor : actors())
    caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
}

mailbox_depths replica::depths() const {
  return {actor_ref<network_adapter>(actors_->network).depth(),
          actor_ref<actors::router>(actors_->router).depth(), actor_ref<raft_runner>(actors_->raft).depth(),
          actor_ref<log_store>(actors_->log_store).depth()};
}

const raft::core& replica::core() const { return actor_ref<raft_runner>(actors_->raft).core(); }

const router& replica::router() const { return actor_ref<actors::router>(actors_->router); }

std::vector<caf::actor> replica::actors() const {
  return {caf::actor_cast<caf::actor>(actors_->network), caf::actor_cast<caf::actor>(actors_->router),
          caf::actor_cast<caf::actor>(actors_->raft), caf::actor_cast<caf::actor>(actors_->log_store)};
}

} // namespace troupe::actors
