#pragma once
#include "actors/interfaces.hpp"
#include "actors/raft_helpers/commit_queue.hpp"
#include "actors/raft_helpers/transfer_reporter.hpp"
#include "actors/router_policy.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "actors/runtime/flap_damper.hpp"
#include "actors/trace/decisions.hpp"
#include "protocol/raft/core.hpp"
#include "protocol/raft/durability_gate.hpp"

#include <deque>
#include <vector>

namespace troupe::actors {

/// Called after each Raft step, for invariant checkers. Must not throw.
using step_observer = std::function<void(const raft::core&, const raft::effects&)>;

/// Constructor arguments of the Raft actor.
struct raft_setup {
  replica_id self;
  raft::configuration initial_config;
  raft::options options;
  raft::stored_state recovered;
  /// Optional hook, called after each step and before its effects are applied.
  step_observer after_step = nullptr;
  std::shared_ptr<const router_policy> policy = std::make_shared<leader_policy>();
  std::size_t commit_window_bytes = commit_queue::default_window_bytes;
  trace::replica_namer name_of = nullptr; ///< for the log; null calls replicas by their ids
};

/// The part of the core's state that traces record.
struct raft_view {
  raft::role_kind role = raft::role_kind::follower;
  term_number term;
  replica_id voted_for = no_replica;
  replica_id leader = no_replica;
  log_index last_index;
  term_number last_term;
  log_index commit;
  instant lease_until; ///< on the actor system's clock; 0: no lease
  bool operator==(const raft_view&) const = default;
  TROUPE_FIELDS("raft_view", role, term, voted_for, leader, last_index, last_term, commit, lease_until);
};

/// The Raft actor: feeds inputs to raft::core and applies its effects in order. Contains no Raft rules.
class raft_runner : public actor_base<raft_actor, consensus_handles> {
 public:
  raft_runner(caf::actor_config& config, handles_ptr<consensus_handles> handles, raft_setup setup, host env);
  const char* name() const override { return "raft"; }
  behavior_type make_behavior() override;

  /// For inspection by tests. Only valid while no actor is running.
  const raft::core& core() const { return core_; }

 protected:
  trace::message_header::print_fn pack_changes(trace::packer& out) override;
  void begin_recording() override { last_traced_.reset(); }

 private:
  raft_view current_view();
  void on_start();
  void step(raft::input input);
  wall_time log_time(instant at) const;
  void apply_effects(raft::effects& output);
  std::string describe_cause(const raft::decision* cause);
  void announce_role(const raft::effects& output);
  void batch_proposals(raft::propose& proposal);
  void flush_outcomes();
  void report_progress(const progress_request& request);
  void store(raft::storage_write update);
  void report_leader_contact();
  void publish_timeout_extension();
  void log_latency();
  void arm_timer(instant deadline);
  void on_tick(const raft_tick& tick);
  void on_write_done(const write_done& completion);
  void on_parts_written(const parts_written& completion);
  raft::staged_snapshot unless_unchecked(const raft::staged_snapshot& received);
  void report_synced_position(instant at);
  void reconcile_membership();
  void send_to_peers(std::vector<raft::outgoing> messages);

  step_observer after_step_;
  trace::replica_namer name_of_;
  std::pair<instant, duration> last_pause_{}; ///< when this actor last ran much too late, and by how much
  raft::core core_;
  raft::durability_gate gate_;
  std::deque<std::pair<std::uint64_t, instant>> pending_writes_; ///< number and time of issue, oldest first
  duration timeout_extension_{0};                                ///< as last sent to the router
  std::optional<std::chrono::microseconds> log_origin_; ///< see set_log_clock; empty: log time stands still
  std::shared_ptr<const router_policy> policy_;
  log_index written_commit_; ///< the highest commit index that the log store has been given
  log_synced position_;      ///< as last reported
  instant position_due_at_;  ///< the earliest time for the next report
  std::uint64_t last_term_or_snapshot_write_ = 0; ///< until that is done, the core is ahead of the disk
  std::vector<raft::entry_data> batch_;
  std::vector<raft::proposal_outcome> outcomes_; ///< not yet sent to the router
  commit_queue commits_;
  transfer_reporter transfers_;
  histogram sync_latency_;
  duration last_write_latency_{0};
  flap_damper high_latency_{std::chrono::minutes(10)};
  std::optional<instant> awaiting_contact_after_; ///< the router waits for leader contact after this time

  instant deadline_ = never;
  deadline_timers timers_;
  std::uint64_t rejected_inputs_ = 0;
  std::vector<replica_id> desired_members_; ///< sorted; empty: no change requested

  std::optional<raft_view> last_traced_;           ///< baseline for the next trace delta
  std::vector<raft::decision> untraced_decisions_; ///< of the message that is being recorded
  log_index desired_since_;                        ///< the commit index when `desired_members_` was set
};

} // namespace troupe::actors
