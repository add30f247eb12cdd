#pragma once
// Describes this node and its peers, for INFO, TROUPE MEMBERS and the metrics.

#include "server/router/member_table.hpp"

namespace troupe::router {

class cluster_monitor {
 public:
  cluster_monitor(const context& node, const member_table& members);

  /// Returns the node's status, and records its readiness. The caller fills in the write and apply latencies.
  resp::node_status status();
  /// Like `status`, but records nothing. A script may call it on speculative state.
  resp::node_status current_status() const;
  /// The `members` of the status.
  std::vector<resp::cluster_status::member> members() const;

  /// Call when a snapshot of this node is complete. It counts as saved once the log store has made it
  /// durable.
  /// @param request  the number of the last `snapshot_request` before it began
  void on_snapshot_written(log_index last, std::uint64_t request);
  void on_snapshot_failed();
  const resp::save_stats& saves() const { return saves_; }
  void update(const actors::disk_space& space);
  void update(peer_stats stats) { traffic_ = std::move(stats.traffic); }
  void update(const actors::storage_stats& stats) { sync_latency_ = stats.sync_latency; }

 private:
  void count_durable_snapshots();
  resp::node_stats node_stats() const;
  resp::cluster_status::member describe(const cluster::member& node) const;
  void describe_self(resp::cluster_status::member& status) const;
  void describe_peer(const member_table::peer_status& peer, resp::cluster_status::member& status) const;
  void describe_links(resp::cluster_status& status) const;
  std::vector<resp::node_endpoint> endpoints() const;
  std::int64_t local_lag() const;

  const context& context_;
  const member_table& members_;
  std::map<replica_id, cluster::traffic_stats> traffic_;
  histogram sync_latency_;
  resp::save_stats saves_;
  std::map<log_index, std::uint64_t> unsynced_snapshots_; ///< the `request` of each, by its last entry
  log_index durable_snapshot_;
  bool has_been_ready_ = false;
  std::optional<instant> leader_link_up_at_; ///< the latest status in which that link was up
};

} // namespace troupe::router
