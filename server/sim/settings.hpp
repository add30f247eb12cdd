#pragma once

#include "server/actors/server_timeouts.hpp"
#include "server/resp/settings.hpp"
#include "server/store/command_info.hpp"

#include <cstddef>
#include <cstdint>

namespace troupe::testkit {

/// The time that a step of a script counts for. Slow, so that an endless loop reaches its timeout cheaply.
inline constexpr duration simulated_step_time = std::chrono::microseconds(50);

/// The configuration of every server in a server_cluster. Sizes are in bytes.
struct server_settings {
  actors::server_timeouts timeouts{};
  /// The first node starts alone and the others join it. Otherwise all are members from the start.
  bool is_bootstrapped = false;
  std::uint32_t version = store::latest_command_version; ///< the command version that nodes support at first
  std::uint64_t max_memory = 0;                          ///< 0: unlimited
  std::uint64_t max_request_memory = 0;                  ///< 0: the default
  /// The memory of the first node; each further one has a megabyte more. 0: unknown, so no limit is derived.
  std::uint64_t node_memory = 0;
  std::size_t min_view_allowance = 32 << 20; ///< see server_router_options
  std::size_t snapshot_after_bytes = 4 << 10;
  /// See server_router_options for these three, and commit_queue for the last.
  std::size_t snapshot_chunk_bytes = 128 << 10;
  std::size_t max_client_reply_batch_bytes = SIZE_MAX;
  std::size_t response_window_bytes = 64 << 10;
  std::size_t commit_window_bytes = 64 << 10;
  redis::topology topology = redis::topology::standalone;
  duration checksum_interval{0}; ///< 0: never
  /// If not 0, all nodes start with empty directories and an `--initial-cluster` that lists this many.
  std::size_t listed_nodes = 0;
  /// Each step of a script takes `simulated_step_time`, while everything else goes on. Otherwise a script
  /// runs in an instant.
  bool scripts_take_time = false;
  std::uint64_t max_script_time_ms = 0; ///< 0: the default
  std::uint64_t busy_threshold_ms = redis::settings{}.busy_threshold_ms;
};

} // namespace troupe::testkit
