#pragma once

#include "actors/state/options.hpp"
#include "server/resp/settings.hpp"
#include "server/router/server_timeouts.hpp"
#include "server/store/dispatch/command_info.hpp"
#include "server/store/limits/memory_budget.hpp"
#include "server/store/read_consistency.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace troupe::testkit {

/// The time that a step of a script counts for. Slow, so that an endless loop reaches its timeout cheaply.
inline constexpr duration simulated_step_time = std::chrono::microseconds(50);

/// How a cluster comes to be. In all but the first case, the other nodes start with empty directories.
enum class cluster_origin {
  members,  ///< all directories belong to members from the start
  founding, ///< the first node's directory is empty too
  growth,   ///< the first node starts empty and without a list, until `server_cluster::grow`
  restore,  ///< the first node's directory is a backup without keys
};

/// From the start of the cluster, each node's memory budget takes a random level in each period, and its heap
/// becomes fragmented now and then. Loading a snapshot takes one period.
struct memory_faults {
  duration length{0};
  duration period = std::chrono::seconds(1);
  std::uint64_t seed = 0;
};

/// The memory of one machine. It outlasts a restart.
struct virtual_memory {
  store::memory_level least_level = store::memory_level::ok;
  /// More bytes of data than this deplete the budget. The peers learn of it at the node's next start. 0:
  /// ample.
  std::uint64_t limit = 0;
  bool is_fragmented = false; ///< gaps deplete the budget, until the node loads a snapshot
};

/// A made-up version, with which simulations and tests rehearse an upgrade.
inline constexpr std::uint32_t next_cluster_version = store::latest_cluster_version + 1;

/// The configuration of every server in a server_cluster. Sizes are in bytes.
struct server_settings {
  router::server_timeouts timeouts{};
  cluster_origin origin = cluster_origin::members;
  std::uint32_t version = store::latest_cluster_version; ///< the cluster version that nodes support at first
  std::uint32_t upgraded_version = version; ///< the one that they support after an `upgrade` fault
  std::uint64_t max_memory = 0;             ///< 0: unlimited
  std::uint64_t max_request_memory = 0;     ///< 0: the default
  /// The memory of the first node; each further one has a megabyte more. 0: unknown, so no limit is derived.
  std::uint64_t node_memory = 0;
  std::size_t min_view_allowance = 32 << 20; ///< see router::options
  std::size_t snapshot_after_bytes = 4 << 10;
  /// See router::options for these three, and commit_queue for the last.
  std::size_t snapshot_chunk_bytes = 128 << 10;
  std::size_t max_client_reply_batch_bytes = SIZE_MAX;
  std::size_t response_window_bytes = 64 << 10;
  std::size_t commit_window_bytes = 64 << 10;
  /// These two lower the server's limits of the same names in raft::options.
  std::size_t max_chunk_bytes = SIZE_MAX;
  std::size_t max_append_bytes = SIZE_MAX;
  resp::window_limits write_window{};
  resp::topology topology = resp::topology::standalone;
  bool allows_stale_reads = false; ///< `--stale-reads`
  duration checksum_interval{0};   ///< 0: never
  /// `--initial-cluster` lists the first so many nodes; 0: all. A cluster of one node has no list.
  std::size_t listed_nodes = 0;
  duration founding_delay = std::chrono::seconds(2); ///< see lifecycle_options
  /// Each step of a script takes `simulated_step_time`, while everything else goes on. Otherwise a script
  /// runs in an instant.
  bool scripts_take_time = false;
  std::uint64_t max_script_time_ms = 0; ///< 0: the default
  std::uint64_t busy_threshold_ms = resp::settings{}.busy_threshold_ms;
  store::read_consistency read_consistency = store::read_consistency::quorum; ///< at first
  std::size_t slot_chunk_bytes = 256 << 10;                                   ///< see router::options
  std::chrono::milliseconds wall_clock_offset{0}; ///< of all nodes, in addition to the skew of each
  testkit::memory_faults memory_faults{};
  bool advertises_hosts = false;                    ///< otherwise only its peers know a node's address
  std::vector<replica_id> preferred_leaders{};      ///< the nodes in `--preferred-leaders`
  std::optional<duration> preferred_leader_delay{}; ///< replaces that of router::options
  /// Replaces the verifier of a node's own snapshots, so that a test can make it fail.
  decltype(actors::snapshot_options::make_verifier) make_snapshot_verifier = nullptr;
};

/// The length of `--initial-cluster`.
constexpr std::size_t listed_node_count(const server_settings& settings, std::size_t nodes) {
  if (nodes == 1)
    return 0;
  return settings.listed_nodes == 0 ? nodes : settings.listed_nodes;
}

} // namespace troupe::testkit
