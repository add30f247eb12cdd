#pragma once
// What surrounds a replica: clock, disk and network, real or virtual. An actor never knows which.

#include "actors/trace/recorder.hpp"
#include "protocol/cluster/link.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/core.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::actors {

/// Where a replica sends its messages. All of it outlives the replica.
struct outside {
  outside(peer_link& p, client_port& c) : peers(&p), clients(&c) {}
  outside(nodes::server_link& s, client_port& c) : peers(&s), clients(&c), servers(&s) {}
  /// Where both come as bytes, by one way.
  outside(bytes_edge& e) : peers(&e), clients(&e), bytes(&e) {} // NOLINT(google-explicit-constructor)

  peer_link* peers;
  client_port* clients;
  bytes_edge* bytes = nullptr;           ///< null: messages come as they are
  nodes::server_link* servers = nullptr; ///< the peers, if they are servers; else null
};

/// How a sync ended.
struct sync_end {
  std::string error; ///< one line, after which the replica must stop; empty: all is durable
};

/// The disk or memory behind the log store.
class storage {
 public:
  using sync_hook = std::function<void(const sync_end&)>;

  virtual ~storage() = default;
  /// Reads what an earlier run has stored.
  virtual raft::stored_state load() = 0;
  /// Takes over a write, which the next sync makes durable.
  virtual void apply(raft::storage_write w) = 0;
  /// Makes all applied writes durable. It does so at once and returns the result, or returns nothing and
  /// calls `when_done` later, in the caller's thread. Only one sync runs at a time; writes that are applied
  /// meanwhile wait for the next one. A snapshot of the replica's own log may become durable later, since the
  /// log holds the same. If that fails, the last `when_done` is told.
  virtual std::optional<sync_end> sync(sync_hook when_done) = 0;
};

/// A replica's clock in tests: it may be ahead of the system's, and run faster or slower.
class timepiece {
 public:
  virtual ~timepiece() = default;
  /// What it shows at a moment of the system's clock; never goes back.
  virtual instant shown_at(instant t) const = 0;
  /// When, on the system's clock, this one will show `shown`.
  virtual instant when_shown(instant shown) const = 0;
};

enum class log_level { error, warning, info, debug };

/// How a replica logs, and what happens when it cannot go on. Any of its actors may call these.
struct host {
  std::function<void(log_level, const std::string&)> log;
  /// A broken invariant or a failed storage: called once, with a message that names it; the replica must not
  /// go on.
  std::function<void(const std::string&)> stop;
  const timepiece* clock = nullptr; ///< null: the system's
  /// Records every message that an actor handles; null if nobody ever records.
  trace::recorder* recorder = nullptr;
  replica_id self{}; ///< whose actors they are, for the recorder; the replica fills it in
  /// This machine's wall clock. Only a server's router reads it.
  std::function<wall_time()> calendar = [] { return wall_time{}; };
};

/// Lets a judge see each step of Raft. It must not throw.
using watch_step = std::function<void(const raft::core&, const raft::effects&)>;

} // namespace troupe::actors
