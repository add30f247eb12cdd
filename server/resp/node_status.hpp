#pragma once
// The state of the node and its cluster, for INFO, TROUPE MEMBERS and the metrics.

#include "protocol/histogram.hpp"
#include "protocol/state_checksum.hpp"
#include "server/cluster/disk_level.hpp"
#include "server/cluster/member_condition.hpp"
#include "server/resp/topology/shard_view.hpp"
#include "server/resp/topology/topology.hpp"
#include "server/store/read_consistency.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

inline constexpr std::size_t database_count = 16;

/// The snapshots that this node has taken since it started.
struct save_stats {
  std::uint64_t count = 0;
  std::uint64_t failures = 0;
  bool has_last_failed = false;
  bool is_last_invalid = false; ///< the last complete one has failed its verification
  bool awaits_space = false;    ///< a complete one cannot become durable, because the disk is full
  std::int64_t last_time = 0;   ///< Unix time in seconds; as in Redis, that of the start until there is one
  std::uint64_t last_index = 0; ///< of the newest durable snapshot, even if it was loaded
  std::uint64_t served_request = 0; ///< the last `snapshot_request` before a durable snapshot began
};

/// Store and process statistics for INFO and the metrics. Memory sizes are in bytes.
struct node_stats {
  struct database {
    std::uint64_t keys = 0;
    std::uint64_t expires = 0; ///< keys with an expiry
    std::uint64_t avg_ttl_ms = 0;
    std::uint64_t keys_with_field_ttls = 0;
  };
  std::string_view version{};  ///< the Troupe version
  std::string os{};            ///< name, release and architecture
  std::int64_t process_id = 0; ///< 0 in the simulator, where a run must not depend on its process
  std::array<database, database_count> keyspace{};
  std::uint64_t scripts = 0; ///< the number of cached scripts
  std::uint64_t libraries = 0;
  std::uint64_t functions = 0;
  std::uint64_t used_memory = 0;
  std::uint64_t peak_memory = 0;
  std::uint64_t maxmemory = 0; ///< 0: unlimited
  std::uint64_t resident_memory = 0;
  bool is_snapshotting = false;
  save_stats saves{};
  std::int64_t last_backup_time = 0; ///< of the cluster, as Unix time in seconds; 0: none
  std::uint64_t script_memory = 0;   ///< the part of `used_memory` for scripts and functions
  std::uint64_t lua_memory = 0;      ///< this node's Lua heap, which is not part of `used_memory`
  std::uint64_t system_memory = 0;   ///< of the machine
  /// For the whole process. All 0 in a build without jemalloc.
  struct allocator_stats {
    std::uint64_t allocated = 0;
    std::uint64_t active = 0; ///< the pages that hold allocations
    std::uint64_t resident = 0;
  } allocator;
  std::uint64_t lazy_free_objects = 0;
  std::uint64_t held_pops = 0;               ///< see server/docs/design/clients.md
  std::uint64_t disk_available = UINT64_MAX; ///< including what the node can delete; the default: no limit
  std::uint64_t disk_reserve = 0;            ///< with less available, the node is low on space
  std::uint64_t dropped_log_lines = 0;
  /// Since startup.
  struct keyspace_counters {
    std::uint64_t hits = 0;
    std::uint64_t misses = 0;
    std::uint64_t expired_keys = 0;
    std::uint64_t expired_fields = 0;
    std::uint64_t stale_reads = 0;           ///< served without asking the leader
    std::uint64_t returned_pop_elements = 0; ///< see server/docs/design/clients.md
  } counters;
  double cpu_seconds_system = 0;
  double cpu_seconds_user = 0;
  double main_thread_seconds_system = 0; ///< of the thread that serves clients and applies entries
  double main_thread_seconds_user = 0;
};

/// A member's place in the Raft configuration. It is `joining` until it has one.
enum class member_role : unsigned char { joining, learner, voter };

constexpr std::string_view role_name(member_role role) {
  return role == member_role::voter ? "voter" : role == member_role::learner ? "learner" : "joining";
}

/// The cluster as seen by this node.
struct cluster_status {
  struct member {
    replica_id id;
    std::string name;
    std::string address; ///< the peer address; empty if unknown
    std::string host;    ///< where clients reach it, without brackets; empty if unknown
    member_role role = member_role::joining;
    bool is_leader = false;
    cluster::member_condition condition;
    /// The estimated number of applied entries by which it trails the most advanced node.
    std::uint64_t lag = 0;
    std::optional<bool> checksum_matches{}; ///< compared with this node's; nullopt if unknown
    cluster::status_report last_report;
    cluster::traffic_stats traffic;
    cluster::disk_level disk = cluster::disk_level::ok;
    bool is_fit_to_lead = false;
  };
  std::string name; ///< the unique cluster name
  replica_id id;    ///< this node's id
  /// Of this node. Available during a load, unlike `members`.
  cluster::member_condition condition = cluster::member_condition::catching_up;
  std::vector<member> members;
  std::uint64_t term = 0;
  std::uint32_t version = 0;        ///< the cluster version at `applied_index`
  std::uint64_t applied_index = 0;  ///< on this node
  log_index recent_index{};         ///< the highest that any member had applied three seconds ago
  std::uint64_t checksum_index = 0; ///< the log index of the last checksum

  // Latencies on this node since startup.
  histogram write_latency{}; ///< from a write's arrival until it is applied
  histogram apply_latency{}; ///< per batch of committed entries
  histogram sync_latency{};  ///< per log sync

  /// This node, and then the peers that have sent it a report. Available during a load, unlike `members`.
  std::vector<node_endpoint> endpoints{};
  resp::topology topology = topology::standalone;
  cluster::disk_level disk = cluster::disk_level::ok; ///< of a majority, which decides what is refused
  bool is_out_of_memory = false;                      ///< the data exceeds `maxmemory`
  bool has_caught_up = false; ///< this node has applied all entries that were committed before it started
  store::read_consistency read_consistency = store::read_consistency::quorum;
  std::uint64_t lease_reads = 0; ///< the reads and read indexes that this node has served under a lease
  bool is_forming = false; ///< this node refuses writes until the nodes in `--initial-cluster` have joined
  /// This node has not been ready yet, and cannot exchange messages with a voter that the leader reaches.
  bool is_awaiting_links = false;
  bool is_commit_stalled =
      false; ///< for several seconds, the leader has committed none of its stored entries
  duration longest_write_wait{
      0}; ///< of this node's writes that have not been applied, even if they timed out
  /// The names of two running members, of which `to` receives nothing from `from`.
  struct link {
    std::string from, to;
  };
  std::vector<link> broken_links{};
  bool has_removed_voter = false; ///< a former member is still a voter in the Raft configuration
  /// Since this node last served clients with a leader that is online; nullopt if it never has.
  std::optional<duration> leader_link_down_time{};
  /// Why no node that precedes the leader in `preferred-leaders` leads; empty if there is none.
  std::string leader_not_preferred_reason{};
  std::string pacing_member{}; ///< the name of the one that sets the pace of bulk writes; empty without any

  topology_view view(resp::topology shape, std::string_view local_address = {}) const {
    if (endpoints.empty()) // the router has not started yet
      return {shape, name, {node_endpoint{.id = id}}, local_address};
    return {shape, name, endpoints, local_address};
  }
};

/// The progress of loading a large snapshot or log.
struct loading_status {
  std::uint64_t loaded_bytes = 0; ///< of the snapshot
  std::uint64_t total_bytes = 0;
  std::uint64_t remaining_entries = 0; ///< to replay after the snapshot
  duration elapsed{0};
};

/// What the `write_window` learns from the router.
struct write_pace {
  log_index applied_everywhere{}; ///< by all members that pace bulk writes
  duration commit_time{0};        ///< of a write that finds no queue
};

struct node_status {
  node_stats stats;
  cluster_status cluster;
  /// How long a command waits while nothing commits, including the extension for high latency.
  duration request_timeout{0};
  std::optional<loading_status> loading = std::nullopt; ///< while set, commands are refused
  shard_view_ptr shards = nullptr;                      ///< null unless the topology is `sharded`
  write_pace pace{};
};

} // namespace troupe::resp
