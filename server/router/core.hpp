#pragma once
// The router of a server node. server/docs/architecture.md follows a SET and a GET through it.

#include "server/router/clients/client_service.hpp"
#include "server/router/cluster_upkeep.hpp"
#include "server/router/disk_admission.hpp"
#include "server/router/flow_control.hpp"
#include "server/router/leader_preference.hpp"
#include "server/router/memory_admission.hpp"
#include "server/router/memory_guard.hpp"
#include "server/router/monitoring/loading_monitor.hpp"
#include "server/router/monitoring/trace_coordinator.hpp"
#include "server/router/script_watchdog.hpp"
#include "server/router/shards/shard_coordinator.hpp"
#include "server/router/slow_leader_detector.hpp"
#include "server/router/snapshot_scheduler.hpp"
#include "server/router/urgent_transfer.hpp"

#include <deque>

namespace troupe::router {

/// Owns the state machine, and takes each request of this node's clients from its arrival to its reply. Like
/// `raft::core`, it sends nothing itself: a step takes one input, and returns its effects.
///
/// Each input calls the work that follows from it. Writes, reads and replies collect during the step, and
/// leave in batches at its end. Work that would delay other requests asks for a step of its own.
class core {
 public:
  /// @param host  must outlive this object
  core(node_setup setup, const actors::host& host, actor_callbacks actor);
  core(const core&) = delete;
  core& operator=(const core&) = delete;

  /// @param now  on this node's monotonic clock
  /// @throws invariant_violation, and the exceptions of a snapshot's storage; the node must then stop
  effects step(instant now, input in);
  /// Call after the last step, unless the node crashes.
  void on_stopped();

  // ---- for checkers and tests
  const state_machine& state() const { return state_; }
  const replication::core& replicator() const { return replication_; }
  const client_service& clients() const { return clients_; }

 private:
  struct pending_stop {
    std::string reason;
    instant at = never;
  };

  // ---- core.cpp

  // from the client network actor
  void handle(resp::request_batch& batch);
  void handle(response_credit);
  void handle(const client_stats& stats);
  // from the raft actor
  void handle(const actors::role_changed& change);
  void handle(const actors::proposal_outcomes& outcomes);
  void handle(const actors::reads_ready& batch);
  void handle(const actors::reads_rejected& batch);
  void handle(actors::lease_expired) { replication_.reads.lease().revoke(); }
  void handle(actors::timeouts_extended update) { context_.timeout_extension = update.extension; }
  void handle(const actors::storage_stats& stats) {
    members_.update(stats);
    monitor_.update(stats);
  }
  // from the peer network actor
  void handle(cluster::from_peer& received);
  void handle(const cluster::notice_received& received);
  void handle(cluster::peer_disconnected event);
  void handle(raft::link_progress event);
  void handle(const cluster::rejoin_requested& request) { replication_.members.on_request(request); }
  void handle(const cluster::bootstrap_requested& request);
  void handle(cluster::from_shard& received);
  void handle(const cluster::shard_unreachable& failure) { shards_.on_unreachable(failure); }
  void handle(peer_stats& stats);
  // from the log store
  void handle(const actors::snapshot_written& response) { snapshots_.on_part_written(response); }
  void handle(const actors::disk_space& space);
  // timers
  void handle(actors::start);
  void handle(const tick&);

  void finish_step(instant began_at);
  replication::verdict screen_write(replication::candidate& entry, replication::footprint unapplied);
  bool is_name_of_other_shard(std::string_view name) const;
  void try_to_lead();
  void do_housekeeping();
  void check_memory();
  /// Gives the front end the node's status now, instead of with the periodic update.
  void on_status_changed();
  /// Also tells Raft if that changes who is fit to lead.
  std::shared_ptr<const resp::node_status> make_status();
  /// Stops the node after a short delay, in which clients get their replies, and peers the last report.
  void stop_soon(std::string reason);

  // ---- applying.cpp

  void handle(actors::committed& commit);
  void handle(const actors::install_snapshot& message);
  bool has_entries_to_apply() const;
  bool can_apply() const { return has_entries_to_apply() && context_.now() >= apply_rest_until_; }
  bool is_applying_paused() const;
  void apply_committed();
  void on_pause_changed();
  void apply_entry(const raft::entry& entry);
  /// @param payload  null if the entry has no write
  void apply_write(const raft::entry& entry, const cluster::log_payload* payload, batch_position position);
  bool is_checksum_obsolete(log_index index) const;
  void act_as_leader(const applied_entry& applied);
  void on_load_begun();
  void load_snapshot_chunk();
  void update_condition();
  void fail_on_unsupported_version();
  void fail_on_outdated_version();
  void on_state_changed();
  void check_name();
  void on_keys_changed();
  void publish_members();
  duration max_pause() const;
  void report_progress();

  // ---- long_work.cpp

  void handle(const next_step&);
  void run_trials();
  void do_background_work();
  /// When the long work other than trials needs its next step.
  instant next_piece_at() const;

  // ---- invariants.cpp

  /// Reports to `hooks::on_violation`. Call after `finish_step`.
  void check_invariants() const;
  void check_work_is_scheduled() const;

  effects effects_;
  state_machine state_;
  response_builder responses_;
  context context_;
  replication::core replication_;
  member_table members_{context_};
  cluster_monitor monitor_{context_, members_};
  cluster_upkeep upkeep_{context_, members_, replication_.writes};
  leader_preference preference_{context_, replication_.writes};
  urgent_transfer urgent_transfer_{context_, replication_.writes};
  disk_monitor disk_{context_, members_};
  disk_admission admission_{context_, disk_};
  memory_admission memory_{context_, members_};
  loading_monitor loading_{context_};
  trace_coordinator tracer_{context_};
  client_service clients_{context_, state_, replication_, disk_, members_};
  script_watchdog scripts_{context_, monitor_};
  snapshot_scheduler snapshots_{context_, state_, replication_.writes, members_, monitor_, disk_};
  flow_control flow_{context_, members_, snapshots_, clients_};
  slow_leader_detector slow_leader_{context_, members_, snapshots_, flow_};
  memory_guard guard_{context_, state_, snapshots_, clients_, replication_.time, members_};
  shard_coordinator shards_{context_, state_, members_, monitor_, disk_, replication_.time, clients_};

  /// Committed entries wait here while a snapshot loads, the front end has no room for their events, or a
  /// snapshot or checksum must come first. Raft gets its credit back when none is left
  /// (docs/architecture.md).
  std::deque<raft::entry_ptr> backlog_;
  unsigned owed_credits_ = 0;
  histogram apply_latency_;               ///< per batch of committed entries
  duration reported_max_pause_{0};        ///< known to the raft actor
  raft::leader_fitness reported_fitness_; ///< likewise
  bool are_members_unsaved_ = false;

  bool has_unserved_reads_ = false; ///< some may be ready, but the last step has not served them
  bool was_last_piece_trial_ = false;
  bool has_had_requests_ = false; ///< since the last piece of background work
  instant background_rest_until_;
  instant load_rest_until_;  ///< see `hooks::load_time`
  instant apply_rest_until_; ///< see `hooks::apply_time` and `memory_guard::awaits_report`

  instant next_memory_snapshot_; ///< see `check_memory`
  instant next_housekeeping_ = never;
  pending_stop stop_;
};

} // namespace troupe::router
