#pragma once
// The interface between the Redis protocol layer and the rest of the node.

#include "protocol/cluster/report.hpp"
#include "protocol/command.hpp"
#include "protocol/histogram.hpp"
#include "store/listener.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::redis {

class connection;

/// Time since the Unix epoch. The backend derives it from a monotonic clock.
using time_of_day = std::chrono::microseconds;

inline constexpr std::size_t databases = 16;

/// A command for the store, such as `.in 3 GET key`.
struct request {
  std::uint64_t ticket; ///< a per-connection sequence number that identifies the reply
  troupe::command command;
  bool writes; ///< writes go through the Raft log
};

/// Store and process statistics for INFO and the metrics. Memory sizes are in bytes.
struct facts {
  struct database {
    std::uint64_t keys = 0;
    std::uint64_t expires = 0; ///< keys with an expiry
    std::uint64_t mean_time_to_live_ms = 0;
  };
  std::string_view version{}; ///< the Troupe version
  std::array<database, databases> keyspace{};
  std::uint64_t scripts = 0; ///< the number of cached scripts
  std::uint64_t used_memory = 0;
  std::uint64_t peak_memory = 0;
  std::uint64_t resident_memory = 0;
  std::uint64_t expired_keys = 0; ///< since startup
  std::uint64_t keyspace_hits = 0;
  std::uint64_t keyspace_misses = 0;
  double cpu_seconds_system = 0;
  double cpu_seconds_user = 0;
};

/// The cluster as seen by this node.
struct cluster_facts {
  struct member {
    std::string id;
    std::string name;
    std::string address; ///< the peer address; empty if unknown
    std::string host;    ///< the host that it last connected from; empty if unknown
    std::string role;    ///< `voter`, `learner` or `joining`
    bool leads = false;
    bool is_heard = false;   ///< always true for this node
    bool is_stalled = false; ///< it responds, but lags and has made no progress for several seconds
    /// The estimated number of applied entries by which it trails the most advanced node.
    std::uint64_t behind = 0;
    std::optional<bool> has_same_data{}; ///< compared with this node's; nullopt if unknown
    nodes::report said;
    nodes::traffic traffic;
  };
  std::string name;    ///< the unique cluster name
  std::string id;      ///< this node's id
  std::string last_id; ///< the highest node id assigned so far
  std::vector<member> members;
  std::uint64_t term = 0;
  std::uint64_t applied = 0;  ///< on this node
  std::uint64_t compared = 0; ///< the log index of the last TROUPE CHECKSUM

  // Latencies on this node since startup.
  histogram writes{};   ///< from a write's arrival until it is applied
  histogram applying{}; ///< per batch of committed entries
  histogram syncs{};    ///< per log sync
};

/// Implemented by redis_server, and by test fixtures.
class surroundings {
 public:
  virtual ~surroundings() = default;

  /// Submits a command to the store. Replies arrive through `from.on_reply` in any order, and are dropped if
  /// the connection has closed. The commands of one connection take effect in submission order.
  virtual void submit(connection& from, request r) = 0;

  /// Traces all nodes for `length`. Replies to `ticket` when the trace files are written.
  virtual void record(connection& from, std::uint64_t ticket, std::chrono::seconds length) = 0;

  /// Signals that an external event has changed the connection: it has output, has finished, or wants input
  /// again. Must not destroy the connection.
  virtual void wake(connection& c) = 0;

  virtual facts describe() = 0;
  virtual cluster_facts cluster() = 0;
  /// The Unix time that the cluster agrees on; cheap. Empty if there is no cluster behind the protocol.
  virtual std::optional<time_of_day> cluster_time() { return std::nullopt; }
  /// The size of the dataset in bytes. Must be cheap.
  virtual std::uint64_t used_memory() = 0;
  /// Inspects a key in the locally applied state, which may be stale. Must be cheap.
  virtual kv::holding held_by(int database, std::string_view key) = 0;
};

} // namespace troupe::redis
