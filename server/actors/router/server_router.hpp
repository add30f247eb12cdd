#pragma once

#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "server/actors/router/client_service.hpp"
#include "server/actors/router/cluster_monitor.hpp"
#include "server/actors/router/kill_forwarder.hpp"
#include "server/actors/router/leader_service.hpp"
#include "server/actors/router/loading_monitor.hpp"
#include "server/actors/router/script_watchdog.hpp"
#include "server/actors/router/snapshot_scheduler.hpp"
#include "server/actors/router/trace_coordinator.hpp"
#include "server/actors/server_interfaces.hpp"

#include <deque>
#include <set>

namespace troupe::actors {

/// The router of a server node. It owns the state machine, passes each message to the component that it
/// concerns, and then sends what the components have produced.
class server_router : public actor_base<server_router_actor, server_handles> {
 public:
  server_router(caf::actor_config& config, handles_ptr<server_handles> actors, router_setup setup,
                host node_host);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  /// See `node::inspect`.
  const router_context& context() const { return context_; }

 private:
  /// The membership revisions that the other actors know.
  struct published_revisions {
    std::uint64_t raft = UINT64_MAX;
    std::uint64_t network = UINT64_MAX;
    std::uint64_t host = UINT64_MAX;
  };
  struct pending_stop {
    std::string reason;
    instant at; ///< delayed, so that clients still get their replies
  };

  /// Returns a message handler that calls `on_message`, and then `advance`.
  template <class Message>
  auto handler() {
    return [this](Message& message) {
      on_message(message);
      advance();
    };
  }

  // from the client network
  void on_message(redis::request_batch& batch);
  void on_message(response_credit) { clients_.responses().return_credit(); }
  void on_message(const client_stats& stats);
  // from raft
  void on_message(committed& commit);
  void on_message(const install_snapshot& message);
  void on_message(const role_changed& change);
  void on_message(const proposal_outcomes& outcomes);
  void on_message(const reads_ready& batch);
  void on_message(const reads_rejected& batch);
  // from the peer network
  void on_message(cluster::from_peer& message) { on_peer_message(message.from, message.message); }
  void on_message(const cluster::notice_received& received);
  void on_message(const cluster::rejoin_requested& request);
  void on_message(const cluster::bootstrap_requested& request);
  void notify_if_removed(replica_id peer);
  void on_peer_message(replica_id from, cluster::message& message);
  void on_leader_busy(const cluster::leader_busy& busy);
  // from the log store
  void on_message(const snapshot_written& response);
  void on_message(const disk_space& space);
  // timers
  void on_message(snapshot_tick);
  void on_message(const tick& timer);

  void advance();
  void apply_backlog();
  void apply(const raft::entry& entry);
  void stop_on_unsupported_version();
  void stop_soon(std::string reason);
  void load_snapshot_step();
  void background_step();
  void update_snapshots();
  void continue_background_work();
  void update_node_memory();
  void report_to_peers();
  void check_membership();
  void init_settings();
  duration max_pause() const;
  void report_progress();
  void introduce_to(replica_id peer);
  std::shared_ptr<const redis::node_status> make_status();
  void send_responses();
  void send_to_consensus();
  void send_to_peers();
  void publish_members();
  trace_coordinator::result_sender trace_result_sender();

  router_context context_;
  timekeeper time_{context_};
  cluster_monitor monitor_{context_};
  disk_monitor disk_{context_, monitor_};
  snapshot_scheduler snapshots_{context_, monitor_, disk_};
  leader_service leader_{context_, time_, disk_};
  client_service clients_{context_, time_, disk_};
  loading_monitor loading_{context_};
  script_watchdog watchdog_{context_, monitor_, [this] { send_to_peers(); }};
  kill_forwarder kills_{context_, clients_.responses()};
  trace_coordinator tracer_{context_, clients_.responses(), trace_result_sender()};

  std::deque<raft::entry_ptr> backlog_;               ///< committed, but not applied yet
  unsigned owed_commit_credits_ = 0;                  ///< returned when the backlog is empty
  histogram apply_latency_;                           ///< per batch of committed entries
  std::chrono::microseconds reported_unix_origin_{0}; ///< known to the client network actor
  bool reported_out_of_memory_ = false;               ///< the same
  bool are_settings_settled_ = false;                 ///< see `init_settings`
  duration reported_max_pause_{0};                    ///< known to the raft actor
  published_revisions published_;
  std::set<replica_id> rejoining_; ///< nodes whose request has been logged
  std::optional<pending_stop> stop_;
  deadline_timers timers_;
  bool is_snapshot_tick_pending_ = false;
  bool has_had_requests_ = false; ///< since the last `background_step`
  instant rest_until_;            ///< the earliest time for the next one
};

} // namespace troupe::actors
