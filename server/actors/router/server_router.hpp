#pragma once

#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "server/actors/router/background_work.hpp"
#include "server/actors/router/client_service.hpp"
#include "server/actors/router/cluster_monitor.hpp"
#include "server/actors/router/kill_forwarder.hpp"
#include "server/actors/router/leader_service.hpp"
#include "server/actors/router/loading_monitor.hpp"
#include "server/actors/router/log_applier.hpp"
#include "server/actors/router/member_admission.hpp"
#include "server/actors/router/member_publisher.hpp"
#include "server/actors/router/script_watchdog.hpp"
#include "server/actors/router/settings_proposer.hpp"
#include "server/actors/router/shards/shard_coordinator.hpp"
#include "server/actors/router/snapshot_scheduler.hpp"
#include "server/actors/router/trace_coordinator.hpp"
#include "server/actors/server_interfaces.hpp"

#include <deque>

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
  void on_message(resp::request_batch& batch);
  void on_message(response_credit) { clients_.responses().return_credit(); }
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
  void on_message(const cluster::rejoin_requested& request) { admission_.on_request(request); }
  void on_message(const cluster::bootstrap_requested& request) {
    context_.gate.on_empty_node(request.sender.name);
    admission_.on_request(request);
  }
  void on_message(cluster::from_shard& received);
  void on_message(const cluster::shard_unreachable& failure) { shards_.on_unreachable(failure); }
  void on_peer_message(replica_id from, cluster::message& message);
  void on_leader_busy(const cluster::leader_busy& busy);
  // from the log store
  void on_message(const snapshot_written& response) { snapshots_.on_part_written(response); }
  void on_message(const disk_space& space);
  // timers
  void on_message(start) { do_housekeeping(); }
  void on_message(snapshot_tick);
  void on_message(const tick& timer);
  void do_housekeeping();

  /// Lets the components act on each other's results until none has work left, and sends their batches.
  void advance();
  void apply_backlog();
  void arm_timers();
  bool has_quit() const { return getf(is_terminated_flag) || getf(is_shutting_down_flag); }

  /// Delivers the outputs of all components.
  void collect_outputs();
  template <class Output>
  void deliver(Output& output);
  void stop(stop_node request);
  duration max_pause() const;
  void report_progress();
  void send_to_consensus();
  void send_to_peers();
  void send_responses();
  std::shared_ptr<const resp::node_status> make_status();
  void flush_watchdog();
  trace_coordinator::result_sender trace_result_sender();

  router_context context_;
  busy_meter busy_;
  timekeeper time_{context_};
  // monitoring
  cluster_monitor monitor_{context_};
  disk_monitor disk_{context_, monitor_};
  loading_monitor loading_{context_};
  // requests
  leader_service leader_{context_, context_.state, time_, disk_, busy_};
  client_service clients_{context_, context_.state, time_, disk_, busy_};
  script_watchdog watchdog_{context_, monitor_, busy_, [this] { flush_watchdog(); }};
  kill_forwarder kills_{context_, clients_.responses()};
  trace_coordinator tracer_{context_, clients_.responses(), trace_result_sender()};
  shard_coordinator shards_{context_, context_.state, monitor_, disk_, time_, clients_.responses()};
  // the state machine
  log_applier applier_{context_, context_.state, clients_, shards_.monitor()};
  snapshot_scheduler snapshots_{context_, context_.state, monitor_, disk_};
  background_work background_{context_, context_.state};
  // members and settings
  member_admission admission_{context_, monitor_};
  member_publisher publisher_{context_};
  settings_proposer settings_{context_, monitor_};

  std::deque<cluster::message> to_self_;
  to_peers to_peers_;
  // The client network actor knows these two.
  std::chrono::microseconds reported_unix_origin_{0};
  bool reported_out_of_memory_ = false;
  duration reported_max_pause_{0}; ///< known to the raft actor
  std::optional<pending_stop> stop_;
  deadline_timers timers_;
  instant next_housekeeping_ = never;
  bool is_snapshot_tick_pending_ = false;
};

} // namespace troupe::actors
