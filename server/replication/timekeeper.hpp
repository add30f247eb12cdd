#pragma once
// Drives the cluster clock (server/docs/design/keyspace.md), and decides when the log needs an entry so that
// a key can expire.

#include "protocol/cluster/cluster_clock.hpp"
#include "server/replication/proposer.hpp"

#include <set>

namespace troupe::replication {

using cluster::cluster_clock;

class timekeeper {
 public:
  timekeeper(const context& node, proposer& leader)
      : context_(node), leader_(leader), clock_(node.self(), node.host.clock_lag) {}

  wall_time log_time() const { return clock_.log_time(context_.now()); }
  /// Cluster time since 1970, minus this node's monotonic time.
  std::chrono::microseconds unix_origin() const;
  /// See `cluster_clock::is_synchronized`.
  bool is_synchronized() const { return clock_.is_synchronized(); }

  /// Records that log time has reached `timestamp`.
  void observe(wall_time timestamp);
  /// Polls the other nodes' clocks now.
  void poll_clocks();
  void on_request(replica_id from, const cluster::clock_request& request);
  void on_response(replica_id from, const cluster::clock_response& response);
  /// Polls the clocks, and lets a key expire, if that is due.
  void on_tick();
  instant next_deadline() const;

  // ---- on the leader

  /// Call once the entries of earlier terms are applied, until it returns true: this leader then knows the
  /// time well enough to serve clients.
  bool prepare_to_lead();
  /// Call before proposing a write that may set a relative TTL, unless the clock is synchronized.
  void discard_downtime();
  /// Sets when the leader must append an entry, so that keys expire even if no client writes. Call whenever
  /// the data has changed.
  /// @param time  the earliest expiry time, in log time
  void set_next_expiry(wall_time time) { next_expiry_ = time; }

 private:
  /// Reads this node's two clocks.
  cluster_clock::context read_clocks() const;
  void adjust_clock();
  void publish_origin();
  void log_clock_skew();
  /// `never` if this node need not act on the next expiry before its next poll.
  instant expiry_deadline() const;

  const context& context_;
  proposer& leader_;
  cluster_clock clock_;
  instant next_poll_;
  term_number leader_term_; ///< the last term in which `become_leader` was called
  wall_time next_expiry_ = max_wall_time;
  std::optional<std::chrono::microseconds> published_origin_;
  std::set<replica_id> skewed_; ///< nodes whose clocks have been warned about
};

} // namespace troupe::replication
