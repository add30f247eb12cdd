#pragma once
// Connects the four actors of one replica. No other file knows all of them.

#include "actors/interfaces.hpp"
#include "actors/router/router.hpp"
#include "actors/runtime/surroundings.hpp"
#include "protocol/raft/core.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace troupe::actors {

using make_state_machine = std::function<std::unique_ptr<state_machine>()>;
/// The default state machine: keys and values.
std::unique_ptr<state_machine> make_keyspace();

struct replica_setup {
  replica_id self;
  raft::configuration members; ///< who takes part until the log says otherwise
  actors::outside outside;
  storage* disk = nullptr; ///< outlives the replica
  actors::host host;
  raft::options raft = {};
  router_options router = {};
  watch_step after_step = nullptr;
  /// Makes what is replicated.
  make_state_machine make_state = make_keyspace;
};

/// How many messages wait for each actor.
struct mailbox_depths {
  std::size_t network = 0;
  std::size_t router = 0;
  std::size_t raft = 0;
  std::size_t log_store = 0;
  std::size_t sum() const { return network + router + raft + log_store; }
};

/// Four actors that serve until `stop`.
class replica {
 public:
  /// Spawns and starts them: hello is on its way once they run.
  /// @throws broken_invariant if what the storage holds contradicts itself, and what the storage throws
  replica(caf::actor_system& system, replica_setup setup);
  ~replica() { stop(); }
  replica(const replica&) = delete;
  replica& operator=(const replica&) = delete;

  /// Hands a message from the edge to the network actor.
  void receive(std::string bytes);
  /// Takes a message from a replica in the same process. It is trusted, so it is not checked.
  void receive(raft::received m);
  void receive(std::vector<client_request> list);
  /// Ends the four actors. Their scheduler has to run until they are gone.
  void stop();

  const actors::rooms& rooms() const { return *rooms_; }

  /// Of this moment; the actors may run meanwhile.
  mailbox_depths depths() const;

  /// For those who watch from outside while no actor runs.
  const raft::core& core() const;
  const actors::router& router() const;
  /// All four, as a scheduler knows them.
  std::vector<caf::actor> actors() const;

 private:
  std::shared_ptr<actors::rooms> rooms_;
};

} // namespace troupe::actors
