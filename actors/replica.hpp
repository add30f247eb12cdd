#pragma once
// Spawns and connects the four actors of one replica.

#include "actors/interfaces.hpp"
#include "actors/router/router.hpp"
#include "actors/runtime/environment.hpp"
#include "protocol/raft/core.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace troupe::actors {

using state_machine_factory = std::function<std::unique_ptr<state_machine>()>;
/// Creates the default state machine, the key-value store.
std::unique_ptr<state_machine> make_keyspace();

struct replica_setup {
  replica_id self;
  raft::configuration members; ///< initial configuration; the log overrides it
  actors::transports transports;
  storage* disk = nullptr; ///< outlives the replica
  actors::host host;
  raft::options raft = {};
  router_options router = {};
  step_observer after_step = nullptr;
  /// Creates the replicated state machine.
  state_machine_factory make_state = make_keyspace;
};

/// The number of messages queued for each actor.
struct mailbox_depths {
  std::size_t network = 0;
  std::size_t router = 0;
  std::size_t raft = 0;
  std::size_t log_store = 0;
  std::size_t total() const { return network + router + raft + log_store; }
};

/// Owns the four actors, which run until `stop`.
class replica {
 public:
  /// Spawns and starts the actors.
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  replica(caf::actor_system& system, replica_setup setup);
  ~replica() { stop(); }
  replica(const replica&) = delete;
  replica& operator=(const replica&) = delete;

  /// Passes a message from the transport to the network actor.
  void receive(std::string bytes);
  /// Delivers a message from a replica in the same process, without validation.
  void receive(raft::received message);
  void receive(std::vector<client_request> requests);
  /// Asks the actors to exit. Their scheduler must keep running until they have.
  void stop();

  const actors::actor_handles& handles() const { return *actors_; }

  /// Safe to call while the actors run.
  mailbox_depths depths() const;

  /// For inspection by tests. Only valid while no actor is running.
  const raft::core& core() const;
  const actors::router& router() const;
  /// Untyped handles of the four actors, for the scheduler.
  std::vector<caf::actor> actors() const;

 private:
  std::shared_ptr<actors::actor_handles> actors_;
};

} // namespace troupe::actors
