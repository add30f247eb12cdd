#pragma once
// The router's part of flow control. See server/docs/design/writes.md.

#include "server/replication/pace_tracker.hpp"
#include "server/router/clients/client_service.hpp"
#include "server/router/snapshot_scheduler.hpp"

namespace troupe::router {

/// Tells the front end's `resp::write_window` how far the members have applied the log, and tells the peers
/// how far this node has. Members report each step only while some client waits for a window. Otherwise their
/// periodic status is enough, and this class has nothing to do.
class flow_control {
 public:
  flow_control(const context& node, member_table& members, snapshot_scheduler& snapshots,
               const client_service& clients);

  void set_demand(resp::window_demand demand);
  void on_request(replica_id from, const cluster::progress_request& request);
  void on_report(replica_id from, const cluster::progress_report& report);
  void on_status(replica_id from, const cluster::status_report& status);
  void on_traffic(const peer_stats& stats);
  /// Adopts the members and their conditions. Call when they have changed, and once per second.
  void refresh();

  /// Sends what has become due. Call at the end of each step.
  void finish_step() {
    if (is_asking() || !listeners_.empty())
      exchange_progress();
  }
  instant next_deadline() const { return is_asking() ? next_request_at_ : never; }
  /// Whether this node is too slow for the bulk writes of any node, including its own.
  bool is_too_slow() const { return is_too_slow_; }
  /// For how long one member may keep the others waiting: three quarters of an election timeout.
  duration max_wait() const { return context_.setup.options.max_staleness * 3 / 4; }
  /// The name of the member that the counted writes wait for; empty unless a client has just waited.
  std::string pacing_member() const;

 private:
  /// A peer that has asked for this node's progress.
  struct listener {
    instant until;
    bool finds_too_slow = false;
  };

  bool is_asking() const { return context_.now() < asks_until_; }
  void exchange_progress();
  cluster::progress_report own_progress();
  void ask_peers();
  void publish();

  const context& context_;
  member_table& members_;
  snapshot_scheduler& snapshots_;
  const client_service& clients_;
  replication::pace_tracker tracker_;
  std::vector<replica_id> peers_;
  resp::window_demand demand_ = resp::window_demand::none;
  instant asks_until_;
  instant next_request_at_;
  std::map<replica_id, listener> listeners_;
  cluster::progress_report progress_;        ///< see `own_progress`
  log_index reported_;                       ///< to the listeners
  std::optional<duration> least_round_trip_; ///< to any peer, ever
  bool is_too_slow_ = false;
};

} // namespace troupe::router
