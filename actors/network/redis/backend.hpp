#pragma once
// The interface between the Redis protocol layer and the rest of the node.

#include "protocol/cluster/status_report.hpp"
#include "protocol/command.hpp"
#include "protocol/histogram.hpp"
#include "store/keyspace_observer.hpp"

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
using unix_micros = std::chrono::microseconds;

inline constexpr std::size_t database_count = 16;

/// A command for the store, such as `.in 3 GET key` (GET in database 3). Internal commands start with a dot.
struct request {
  std::uint64_t ticket; ///< a per-connection sequence number that identifies the reply
  troupe::command command;
  bool is_write; ///< writes go through the Raft log
};

/// Store and process statistics for INFO and the metrics. Memory sizes are in bytes.
struct node_stats {
  struct database {
    std::uint64_t keys = 0;
    std::uint64_t expires = 0; ///< keys with an expiry
    std::uint64_t avg_ttl_ms = 0;
  };
  std::string_view version{}; ///< the Troupe version
  std::array<database, database_count> keyspace{};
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
struct cluster_status {
  struct member {
    std::string id;
    std::string name;
    std::string address; ///< the peer address; empty if unknown
    std::string host;    ///< the host that it last connected from; empty if unknown
    std::string role;    ///< `voter`, `learner` or `joining`
    bool is_leader = false;
    bool is_reachable = false; ///< always true for this node
    bool is_stalled = false;   ///< it responds, but lags and has made no progress for several seconds
    /// The estimated number of applied entries by which it trails the most advanced node.
    std::uint64_t lag = 0;
    std::optional<bool> checksum_matches{}; ///< compared with this node's; nullopt if unknown
    cluster::status_report last_report;
    cluster::traffic_stats traffic;
  };
  std::string name;    ///< the unique cluster name
  std::string id;      ///< this node's id
  std::string last_id; ///< the highest node id assigned so far
  std::vector<member> members;
  std::uint64_t term = 0;
  std::uint64_t applied_index = 0;  ///< on this node
  std::uint64_t checksum_index = 0; ///< the log index of the last TROUPE CHECKSUM

  // Latencies on this node since startup.
  histogram write_latency{}; ///< from a write's arrival until it is applied
  histogram apply_latency{}; ///< per batch of committed entries
  histogram sync_latency{};  ///< per log sync
};

/// Implemented by redis_server, and by test fixtures.
class backend {
 public:
  virtual ~backend() = default;

  /// Submits a command to the store. Replies arrive through `from.on_reply` in any order, and are dropped if
  /// the connection has closed. The commands of one connection take effect in submission order.
  virtual void submit(connection& from, request store_request) = 0;

  /// Traces all nodes for `length`. Replies to `ticket` when the trace files are written.
  virtual void start_trace(connection& from, std::uint64_t ticket, std::chrono::seconds length) = 0;

  /// Signals that an external event has changed the connection: it has output, has finished, or wants input
  /// again. Must not destroy the connection.
  virtual void wake(connection& client) = 0;

  virtual node_stats get_stats() = 0;
  virtual cluster_status get_cluster_status() = 0;
  /// The replicated Unix time; nullopt if the backend has no cluster. Must be cheap.
  virtual std::optional<unix_micros> cluster_time() { return std::nullopt; }
  /// The size of the dataset in bytes. Must be cheap.
  virtual std::uint64_t used_memory() = 0;
  /// Inspects a key in the locally applied state, which may be stale. Must be cheap.
  virtual store::key_info peek_key(int database, std::string_view key) = 0;
};

} // namespace troupe::redis
