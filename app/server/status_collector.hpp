#pragma once
#include "actors/network/redis/server_state.hpp"
#include "actors/server.hpp"
#include "protocol/cluster/stall_detector.hpp"
#include "protocol/cluster/status_report.hpp"

#include <chrono>
#include <map>
#include <string>
#include <vector>

namespace troupe::app {

/// Collects the status of this node and its peers for INFO, TROUPE MEMBERS and metrics. Use only on the
/// client thread.
class status_collector {
 public:
  status_collector(replica_id self, std::string cluster_name)
      : self_(self), cluster_name_(std::move(cluster_name)) {}

  redis::node_stats stats(const actors::server& server);
  redis::cluster_status cluster(const actors::server& server) const;

  /// Builds the status report for peers. Call once per second.
  cluster::status_report make_report(const actors::server& server, redis::server_state& clients);
  /// This node's report. `make_report` updates the fields that change.
  cluster::status_report& local_report() { return local_report_; }
  /// @param address  the sender's peer address
  void on_report(const actors::server& server, replica_id from, const std::string& address,
                 const cluster::status_report& report);
  /// Returns commands that update members whose observed address differs from the replicated one. Nodes may
  /// observe different addresses, so only the leader updates followers, and only the first reachable follower
  /// updates the leader.
  std::vector<command> address_updates(const actors::server& server) const;
  void on_checksum(replica_id from, const cluster::state_checksum& checksum) { checksums_[from] = checksum; }
  /// Returns a fatal error message if a majority agrees on a checksum that differs from this node's, else an
  /// empty string.
  std::string checksum_mismatch(const actors::server& server) const;
  void mark_unreachable(replica_id id);
  void set_traffic(std::map<replica_id, cluster::traffic_stats> traffic) { traffic_ = std::move(traffic); }

 private:
  using steady = std::chrono::steady_clock;
  struct peer_status {
    std::string address;
    cluster::status_report report;
    steady::time_point last_seen;
    /// The peer's applied index minus this node's when the report arrived. A later comparison would count the
    /// report's age as lag.
    std::int64_t entries_ahead;
    bool is_reachable() const;
  };

  void detect_stalls();
  std::int64_t local_lag() const;
  std::uint64_t peer_lag(const peer_status& peer, log_index applied) const;

  replica_id self_;
  std::string cluster_name_;
  std::map<replica_id, peer_status> peers_;
  std::map<replica_id, cluster::traffic_stats> traffic_;
  std::map<replica_id, cluster::state_checksum> checksums_; ///< the latest from each peer
  std::map<replica_id, cluster::stall_detector> stalls_;    ///< of this node and the reachable ones
  cluster::status_report local_report_;
  histogram reported_latency_; ///< client latency as of the previous report
  std::uint64_t peak_memory_ = 0;
};

} // namespace troupe::app
