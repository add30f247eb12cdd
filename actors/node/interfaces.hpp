#pragma once
// The typed interfaces of the actors that only a `troupe::node` has: who sends each message, and what answers
// it. actors/interfaces.hpp has the parts that they share with a replica. The owner is the `node_runtime`.

#include "actors/interfaces.hpp"
#include "actors/node/applier/replay_check.hpp"
#include "actors/node/messages.hpp"
#include "actors/node/node_meters.hpp"

// These ids must end before those of the server, which begin at 3800.
TROUPE_MESSAGE_TYPES(troupe_node_actors, 3760, actors::peer_connected, actors::peer_events, actors::from_node,
                     actors::to_node, actors::join_response, actors::submitted, actors::from_router,
                     actors::node_conditions, actors::execution_report, actors::current_session,
                     actors::reads_finished, actors::router_tick, admit_member, actors::apply_entries,
                     actors::local_reads, actors::next_turn, actors::applier_tick, actors::progress_tick,
                     actors::admin_calls, actors::admin_executed, actors::admin_failed,
                     actors::from_supervisor, actors::members_changed, actors::snapshot_outcome,
                     actors::connections_changed, actors::join_request, actors::node_removed,
                     actors::settle_time, actors::begin_shutdown, actors::health_tick, state_hash,
                     actors::propose_upgrade, actors::snapshot_wanted, actors::replies_changed,
                     actors::programs_changed, actors::peer_replies, actors::directory_refused,
                     actors::peer_started, actors::read_indexes)

namespace troupe::actors {

/// Translates between the frames on the connections and the messages of the other actors.
using node_network_actor =
    composed<peer_network_interface, sync_listener,
             actor_interface<
                 // From the transport. Passed on to the raft actor, and `peer_connected` to the router and
                 // the supervisor.
                 peer_events,
                 // From the transport. Passed on as `from_router` and `from_supervisor`.
                 from_node,
                 // From the router, the supervisor or the applier. The messages arrive, or a `peer_connected`
                 // follows.
                 to_node,
                 // From the supervisor. No answer.
                 join_response,
                 // From the supervisor. Decides whom to dial, and whom to turn away.
                 members_changed>>;

/// Gets this node's requests into the log or to their read index, and as the leader those of all nodes.
using node_router_actor =
    composed<router_interface,
             actor_interface<
                 // From the raft actor, in answer to `read_requests`.
                 read_indexes,
                 // From the owner. The applier answers each caller, unless the router gives the request up.
                 submitted,
                 // From the network actor. Any response is a `to_node`.
                 from_router,
                 // From the network actor. The router repeats what may be lost.
                 peer_connected,
                 // From the applier. Each node is sent its part.
                 execution_report,
                 // From the applier. The router then opens its session, uses it, or stops the node.
                 current_session,
                 // From the applier, for several reads at once. No answer.
                 reads_finished,
                 // From the supervisor, five times a second and after a change. No answer.
                 node_conditions,
                 // From the supervisor of a leader. No answer; success shows as `members_changed`.
                 admit_member,
                 // From the supervisor of a leader. No answer; success shows in the members' reports.
                 propose_upgrade,
                 // From the router's own timer.
                 router_tick>>;

/// Owns the replicated state, and runs on the state machine's thread.
using applier_actor =
    composed<snapshot_listener, snapshot_checker,
             actor_interface<
                 // From the router, for each `committed`. The callers are answered, and the raft actor gets
                 // its credit.
                 apply_entries,
                 // From the router, which has it from the raft actor. Answered like `apply_entries`.
                 install_snapshot,
                 // From the router. The callers are answered, and the router gets `reads_finished`.
                 local_reads,
                 // From the supervisor. Success shows in `log_room`, and a failure as `snapshot_outcome`.
                 snapshot_wanted,
                 // From the supervisor. No answer.
                 programs_changed,
                 // From the supervisor. A question is answered with a `to_node`.
                 peer_replies,
                 // From the applier itself.
                 next_turn,
                 // From the applier's own timer.
                 applier_tick,
                 // From the supervisor. Leads to a step of the `applier_gauge`.
                 progress_tick>>;

/// Watches the node's health and time, changes its members and its leader, and keeps its status.
using supervisor_actor =
    composed<raft_observer, startable,
             actor_interface<
                 // From the owner. The supervisor answers each caller.
                 admin_calls,
                 // From the applier. No answer.
                 admin_executed,
                 // From the router. No answer.
                 admin_failed,
                 // From the applier. Sent on to the node that has called `compare_states`.
                 state_hash,
                 // From the network actor. Any response is a `to_node`.
                 from_supervisor,
                 // From the network actor. The supervisor repeats what may be lost.
                 peer_connected,
                 // From the applier, also when a term begins. A leader then tells Raft the `desired_members`.
                 members_changed,
                 // From the applier. No answer.
                 snapshot_outcome,
                 // From the applier, at once after a mark or a record. Sent on in a `member_report`.
                 replies_changed,
                 // From the transport. No answer.
                 connections_changed,
                 // From the transport. Answered by `join_response`.
                 join_request,
                 // From the transport. The node stops.
                 node_removed,
                 // From the network actor, and from the owner for the peers that the directory remembers.
                 // Passed on as `programs_changed`.
                 peer_started,
                 // From the network actor. The node stops.
                 directory_refused,
                 // From the router. Answered by `node_conditions` once the time is settled.
                 settle_time,
                 // From the owner. The peers learn that this node is not fit to lead.
                 begin_shutdown,
                 // From the supervisor's own timer. Leads to a `log_room_request`, a `progress_request` and a
                 // `progress_tick`.
                 health_tick>>;

/// The progress of the applier. A message could not tell that, because the applier does not know in advance
/// which call of the state machine will be slow.
struct alignas(64) applier_gauge {
  std::atomic<std::uint64_t> applied = 0;
  std::atomic<std::uint64_t> snapshot = 0; ///< the index of the last one
  std::atomic<std::uint64_t> steps = 0;    ///< counts its ticks, entries, reads and parts
};

struct node_handles : consensus_handles {
  node_network_actor network;
  node_router_actor router;
  applier_actor applier;
  supervisor_actor supervisor;
  mutable applier_gauge gauge;
  std::shared_ptr<node_meters> meters;
  /// What to store at a stop. The applier writes it, and the owner reads it once that no longer runs.
  mutable reply_notes notes;
};

} // namespace troupe::actors
