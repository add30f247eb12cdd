#pragma once

#include "actors/state/replicated_state.hpp"
#include "server/cluster/forming_gate.hpp"
#include "server/replication/outbox.hpp"
#include "server/router/server_timeouts.hpp"
#include "server/store/dispatch/command_info.hpp"
#include "server/store/limits/meter.hpp"

namespace troupe::router {

struct options {
  actors::snapshot_options snapshots = {};
  /// Backpressure: limits the writes in flight to the leader. Further writes queue in the outbox, in order.
  replication::outbox::window backpressure_window = {8'192, 32 << 20};
  /// After this long without a quorum, clients get an error.
  duration request_timeout = server_timeouts{}.request;
  /// After this long without a response, requests to the leader are retransmitted.
  duration retransmit_timeout = std::chrono::seconds(1);
  /// Backpressure: the replies and Pub/Sub messages that the client network actor has not processed yet. At
  /// this size the router stops applying entries and serving reads.
  std::size_t response_window_bytes = 8 << 20;
  /// Limits one client's large replies per batch. Replies over the limit become errors, except the first.
  std::size_t max_client_reply_batch_bytes = SIZE_MAX;
  /// The same for all clients together.
  std::size_t max_reply_batch_bytes = SIZE_MAX;
  /// Cluster-wide parameters from the command line. Each is proposed if the cluster has never had it.
  std::vector<cluster::setting> initial_settings = {};
  /// The state of the forming gate at startup.
  cluster::forming_gate gate = {};
  /// How often the leader makes all nodes compare their checksums. 0: never.
  duration checksum_interval{0};
  /// If set, scripts are timed by their steps instead of the clock, which stands still in a simulation.
  std::optional<duration> script_step_time = std::nullopt;
  /// Measure the requests; see `store::meter`.
  store::resource_gauges gauges = {};
  /// The bytes that this process may use, from which the cluster's default limits follow. 0: unknown.
  std::uint64_t memory_limit = 0;
  /// The bytes that a node without memory may still add to its data, so that a small write does not keep it
  /// from later deletions. Lowered to simulate a halt with little data.
  std::uint64_t max_overdraft = 1 << 20;
  /// See `store::db_context::min_view_allowance`.
  std::size_t min_view_allowance = 32 << 20;
  /// A stale read includes every write that was acknowledged this long ago. It is the election timeout.
  duration max_staleness = server_timeouts{}.election;
  /// How long a node in `preferred-leaders` must have been healthy before it takes over. Lowered for chaos
  /// runs.
  duration preferred_leader_delay = std::chrono::seconds(10);
  /// The highest cluster version that this node supports. Raised to simulate an upgrade.
  std::uint32_t max_cluster_version = store::latest_cluster_version;
  /// The size of the chunks in which a slot moves. Lowered to simulate large slots with little data.
  std::size_t slot_chunk_bytes = 256 << 10;
};

} // namespace troupe::router
