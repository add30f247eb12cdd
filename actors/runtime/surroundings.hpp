#pragma once
// A replica's environment: interfaces to the clock, disk and network, which may be real or simulated.

#include "actors/trace/recorder.hpp"
#include "protocol/cluster/link.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/core.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::actors {

/// The transports on which a replica sends. They must outlive the replica.
struct outside {
  outside(peer_link& p, client_port& c) : peers(&p), clients(&c) {}
  outside(nodes::server_link& s, client_port& c) : peers(&s), clients(&c), servers(&s) {}
  /// For a single transport that carries both peer and client messages as bytes.
  outside(bytes_edge& e) : peers(&e), clients(&e), bytes(&e) {} // NOLINT(google-explicit-constructor)

  peer_link* peers;
  client_port* clients;
  bytes_edge* bytes = nullptr;           ///< null if messages arrive already parsed
  nodes::server_link* servers = nullptr; ///< null unless this is a server node
};

struct sync_end {
  std::string error; ///< empty on success; otherwise a one-line message, and the replica must stop
};

/// The log store's backend, on disk or in memory.
class storage {
 public:
  using sync_hook = std::function<void(const sync_end&)>;

  virtual ~storage() = default;
  /// Loads the state that an earlier run persisted.
  virtual raft::stored_state load() = 0;
  /// Buffers a write, which the next sync makes durable.
  virtual void apply(raft::storage_write w) = 0;
  /// Makes all buffered writes durable. Either completes synchronously and returns the result, or returns
  /// nullopt and calls `on_done` later, on the caller's thread. Only one sync runs at a time; writes buffered
  /// meanwhile wait for the next one. A locally taken snapshot may become durable later, since the log holds
  /// the same data. If that fails, the error goes to the most recent `on_done`.
  virtual std::optional<sync_end> sync(sync_hook when_done) = 0;
};

/// A replica's simulated clock, which may have an offset and drift relative to the scheduler's clock.
class timepiece {
 public:
  virtual ~timepiece() = default;
  /// Converts scheduler time to this node's time. Monotonic.
  virtual instant shown_at(instant t) const = 0;
  /// The inverse of `to_local`.
  virtual instant when_shown(instant shown) const = 0;
};

enum class log_level { error, warning, info, debug };

/// Services of the hosting process: logging, fatal errors, clocks and tracing. Any actor may use them.
struct host {
  std::function<void(log_level, const std::string&)> log;
  /// Called once, with the reason, on an invariant violation or storage failure. The replica must not
  /// continue.
  std::function<void(const std::string&)> stop;
  const timepiece* clock = nullptr; ///< null: use the scheduler's clock
  /// Records every message that an actor handles. Null disables tracing.
  trace::recorder* recorder = nullptr;
  replica_id self{}; ///< labels trace records; set by the replica
  /// This machine's wall clock. Only a server's router reads it.
  std::function<wall_time()> calendar = [] { return wall_time{}; };
};

/// Called after each Raft step, for invariant checkers. Must not throw.
using watch_step = std::function<void(const raft::core&, const raft::effects&)>;

} // namespace troupe::actors
