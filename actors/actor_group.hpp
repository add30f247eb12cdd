#pragma once
// The wiring that a replica, a node and a server share: the raft and log store actors.

#include "actors/disk/storage.hpp"
#include "actors/interfaces.hpp"
#include "actors/raft.hpp"
#include "actors/runtime/host.hpp"
#include "actors/runtime/spawner.hpp"
#include "actors/state/replicated_state.hpp"
#include "actors/trace/context.hpp"

#include <array>
#include <memory>
#include <vector>

namespace troupe::actors {

/// Owns the actors of one node, which run until `stop`. All functions only send messages, and are thread-safe
/// unless noted.
class actor_group {
 public:
  actor_group(const actor_group&) = delete;
  actor_group& operator=(const actor_group&) = delete;
  virtual ~actor_group() { stop(); }

  /// Begins a leadership transfer (thesis 3.10), if this node is the leader.
  /// @param to  `no_replica` selects the most up-to-date follower
  void transfer_leadership(replica_id to = no_replica);
  /// Asks the actors to exit. Their schedulers must keep running until they have.
  void stop();
  mailbox_depths depths() const { return consensus_->mailboxes.depths(); }

  // ---- for tests and simulators

  /// The state of an actor. Valid only while no actor of the node is running, so production code must not
  /// use it.
  template <class Actor>
  const Actor& inspect(actor_kind kind) const {
    return implementation_of<Actor>(actor(kind));
  }
  /// See `inspect`.
  const raft::core& core() const { return inspect<raft_runner>(actor_kind::raft).core(); }
  const consensus_handles& consensus() const { return *consensus_; }
  /// The untyped handle of one actor, for the scheduler. Null if this node has no such actor.
  const caf::actor& actor(actor_kind kind) const { return actors_[static_cast<std::size_t>(kind)]; }
  std::vector<caf::actor> actors() const;

 protected:
  /// Spawns the raft and log store actors. The subclass then spawns the others, and calls `start`.
  /// @param raft  `recovered` is loaded from `disk`
  /// @param services  completed for this node; pass it to the other actors
  /// @param is_checksum  finds `startup_work::last_checksum`; may be null
  /// @param on_loaded  sees the stored state before Raft does; may be null
  /// @throws invariant_violation if the stored state is inconsistent; storage exceptions propagate
  actor_group(spawner where, std::shared_ptr<consensus_handles> handles, raft_setup raft, storage& disk,
              host& services, bool (*is_checksum)(const raft::entry&) = nullptr,
              const std::function<void(raft::stored_state&)>& on_loaded = nullptr);

  /// Spawns an actor that exits with this node.
  template <class Actor, class... Args>
  auto spawn(spawner where, actor_kind kind, Args&&... args) {
    auto handle = where.spawn<Actor>(std::forward<Args>(args)...);
    actors_[static_cast<std::size_t>(kind)] = untyped(handle);
    return handle;
  }
  /// Makes the first fatal error stop all four actors, and returns its argument.
  static host& stop_all_on_fatal(host& services, const std::weak_ptr<consensus_handles>& handles);
  void start();
  const startup_work& startup() const { return startup_; }

  template <class Handle, class Message>
  static void send_from_transport(const Handle& to, Message message) {
    const trace::context_scope trace_scope({trace::current.cause, trace::current.lamport, "transport"});
    tell(to, std::move(message));
  }

 private:
  std::shared_ptr<consensus_handles> consensus_;
  std::array<caf::actor, actor_kind_count> actors_;
  startup_work startup_;
};

} // namespace troupe::actors
