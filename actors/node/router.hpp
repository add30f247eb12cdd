#pragma once
#include "actors/node/interfaces.hpp"
#include "actors/node/router/forwarder.hpp"
#include "actors/node/router/read_tracker.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "actors/state/replicated_state.hpp"

namespace troupe::actors {

/// The router of a node. It numbers this node's writes and sends them to the leader, gets an index for its
/// reads, and gives up those that time out. As the leader, it proposes whatever it is sent. It never looks at
/// the state, so it never waits for the state machine.
class node_router : public actor_base<node_router_actor, node_handles> {
 public:
  struct settings {
    session_id session; ///< of this start
    duration timeout;   ///< of each request
    startup_work startup;
    std::function<bool()> has_room_for_replies; ///< while this is false, no further request is begun
  };

  node_router(caf::actor_config& config, handles_ptr<node_handles> handles, settings own, host services)
      : actor_base(config, actor_kind::router, std::move(handles), std::move(services)),
        settings_(std::move(own)), forwarder_(host_.self, settings_.session, settings_.timeout),
        reads_(settings_.session), stale_reads_(settings_.session) {}
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

 private:
  /// A write that Raft has been sent, and has not reported on.
  struct proposal {
    replica_id origin; ///< `no_replica` if it needs no report
    write_rejected rejection;
  };
  /// A request for a read index that Raft has been sent.
  struct index_request {
    replica_id origin;
    read_index_request request;
    instant since;
  };
  /// What a peer is told again after a loss.
  struct peer_responses {
    responses_lost rejected;
    std::optional<writes_executed> executed;
    std::uint64_t connection = 0; ///< the last one of which this actor has heard
  };

  void on_message(replica_id from, router_message& message);
  void on_role_changed(const raft::soft_state& raft);
  void on_connected(peer_connected connection);
  void send_to(replica_id to, router_message message);
  void after_message();

  // ---- this node's requests
  void on_submission(submission& request);
  void on_committed(committed& commit);
  void on_report(const execution_report& report);
  void poll_writes(bool may_begin);
  void poll_reads(read_tracker& reads, bool may_begin);
  void give_up(std::vector<failed_request>& failures);

  // ---- as the leader
  void pass_requests_to_raft();
  void on_outcome(const raft::proposal_outcome& outcome);
  void reject(const proposal& write);
  void on_read_indexes(const read_indexes& answers);
  void advance_time(wall_time last_timestamp);

  settings settings_;
  instant started_at_ = now();
  raft::soft_state raft_;
  node_conditions conditions_;
  log_index commit_; ///< as far as this actor knows

  forwarder forwarder_;
  read_tracker reads_, stale_reads_;
  deadline_timers timers_;

  // What any node has sent to this one as its leader. It waits here until the log time is settled.
  std::vector<std::pair<replica_id, node_request>> writes_;
  std::vector<std::pair<replica_id, read_index_request>> new_index_requests_;
  bool has_asked_for_time_ = false;
  std::deque<proposal> proposals_;
  std::map<std::uint64_t, index_request> index_requests_; ///< by their ids in Raft
  std::uint64_t last_index_request_ = 0;
  instant appended_at_;   ///< when it has last asked Raft for any entry
  wall_time wanted_time_; ///< reads need an entry that is at least so recent

  std::map<replica_id, peer_responses> responses_;
  std::vector<to_node> outbox_; ///< sent after the current message has been handled
};

} // namespace troupe::actors
