#pragma once
// A replica's environment: interfaces to the clock, disk and network, which may be real or simulated.

#include "actors/trace/recorder.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/core.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::actors {

/// The transports on which a replica sends. They must outlive the replica.
struct transports {
  transports(peer_link& peer_side, client_port& client_side) : peers(&peer_side), clients(&client_side) {}
  /// For a single transport that carries both peer and client messages as bytes.
  transports(datagram_transport& transport)
      : peers(&transport), clients(&transport), datagrams(&transport) {
  } // NOLINT(google-explicit-constructor)

  peer_link* peers;
  client_port* clients;
  datagram_transport* datagrams = nullptr; ///< null if messages arrive already parsed
};

struct sync_result {
  std::string error; ///< empty on success; otherwise a one-line message, and the replica must stop
  raft::staged_snapshot staged = {}; ///< has data if the last part of a snapshot was written
};

/// What the router will load from storage when the node starts.
struct startup_work {
  std::uint64_t snapshot_bytes = 0;
  log_index snapshot_index;
  log_index commit; ///< the entries up to here follow the snapshot
};

/// The log store's backend, on disk or in memory.
class storage {
 public:
  using sync_callback = std::function<void(const sync_result&)>;

  virtual ~storage() = default;
  /// Loads the state that an earlier run persisted.
  virtual raft::stored_state load() = 0;
  /// Buffers a write, which the next sync makes durable.
  virtual void apply(raft::storage_write update) = 0;
  /// Makes all buffered writes durable. Either completes synchronously and returns the result, or returns
  /// nullopt and calls `on_done` later, on the caller's thread. Only one sync runs at a time; writes buffered
  /// meanwhile wait for the next one. An error in later background work goes to the most recent `on_done`.
  virtual std::optional<sync_result> sync(sync_callback on_done) = 0;
  /// Writes the next part of a local snapshot, independently of the log. Calls `on_done` once, on any thread.
  virtual void stage_snapshot(raft::snapshot_part part, sync_callback on_done) = 0;
};

/// A replica's simulated clock, which may have an offset and drift relative to the scheduler's clock.
class node_clock {
 public:
  virtual ~node_clock() = default;
  /// Converts scheduler time to this node's time. Monotonic.
  virtual instant to_local(instant time) const = 0;
  /// The inverse of `to_local`.
  virtual instant from_local(instant local_time) const = 0;
};

class router;
class server_router;
class client_network;

/// Read-only views of a node's actors, for tests and invariant checkers. Each actor registers itself when it
/// is constructed. Valid only while no actor of the node is running, so production code must not use them.
struct node_probe {
  const raft::core* core = nullptr;
  const actors::router* router = nullptr;                 ///< null in a server
  const actors::server_router* server_router = nullptr;   ///< null in a course replica
  const actors::client_network* client_network = nullptr; ///< null in a course replica
};

enum class log_level { error, warning, info, debug };

/// Services of the hosting process: logging, fatal errors, clocks and tracing. Any actor may use them.
struct host {
  std::function<void(log_level, const std::string&)> log;
  /// Called once, with the reason, on an invariant violation or storage failure. The replica must not
  /// continue.
  std::function<void(const std::string&)> fatal;
  const node_clock* clock = nullptr; ///< null: use the scheduler's clock
  /// Records every message that an actor handles. Null disables tracing.
  trace::recorder* recorder = nullptr;
  replica_id self{}; ///< labels trace records; set by the replica
  /// This machine's wall clock. Only a server reads it.
  std::function<wall_time()> wall_clock = [] { return wall_time{}; };
  node_probe* probe = nullptr; ///< set by the node
};

/// Called after each Raft step, for invariant checkers. Must not throw.
using step_observer = std::function<void(const raft::core&, const raft::effects&)>;

} // namespace troupe::actors
