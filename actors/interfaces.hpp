#pragma once
// The typed interfaces of the raft and log store actors, and of the course replica's network and router.

#include "actors/messages.hpp"
#include "actors/runtime/caf.hpp"
#include "actors/runtime/mailbox_gauge.hpp"

// These messages never leave the process, so CAF does not need to serialize them.
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::client_request)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::raft::apply_progress)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::raft::connection_closed)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::raft::received)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::raft::renew_lease)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::advance_time)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::backpressure_released)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::client_requests)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::commit_credit)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::committed)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::datagram)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::disk_space)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::disk_space_request)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::flush)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::follower_lost_entries)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::install_snapshot)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::leader_contact)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::lease_expired)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::locate_leader)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::desired_members)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::outbound)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::proposal_outcomes)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::propose)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::raft_tick)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::read_requests)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::reads_ready)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::reads_rejected)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::reconfigure)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::retry_sync)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::role_changed)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::send_reply)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::set_log_clock)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::snapshot_taken)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::snapshot_tick)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::snapshot_written)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::start)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::storage_stats)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::storage_stats_request)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::sync_done)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::timeouts_extended)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::transfer_leadership)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::write)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::write_done)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::write_snapshot)

namespace troupe::actors {

/// Drives the Raft core and executes its effects.
using raft_actor =
    actor_interface<start, raft::received, propose, advance_time, read_requests, locate_leader,
                    snapshot_taken, transfer_leadership, reconfigure, desired_members, write_done, flush,
                    raft_tick, set_log_clock, commit_credit, storage_stats_request, raft::connection_closed,
                    raft::apply_progress, raft::renew_lease>;

/// Persists writes in order and reports when they are durable.
using log_store_actor = actor_interface<write, sync_done, write_snapshot, snapshot_written,
                                        disk_space_request, retry_sync, flush>;

/// What the raft actor needs from a network actor, and `Messages`.
template <class... Messages>
using peer_network_interface = actor_interface<outbound, role_changed, follower_lost_entries, Messages...>;

/// What the raft and log store actors need from a router, and `Messages`.
template <class... Messages>
using router_interface =
    actor_interface<committed, role_changed, install_snapshot, proposal_outcomes, reads_ready, reads_rejected,
                    lease_expired, leader_contact, backpressure_released, timeouts_extended, storage_stats,
                    snapshot_written, disk_space, Messages...>;

/// The actors of a node as the raft and log store actors see them. Filled in before the first message is
/// sent.
struct consensus_handles {
  raft_actor raft;
  log_store_actor log_store;
  peer_network_interface<> peer_network;
  router_interface<> raft_listener;            ///< the router
  actor_interface<actors::flush> request_path; ///< where a `flush` starts
  mailbox_gauges mailboxes;
};

// ---- the course replica

/// Connects the replica to its transport: parses and validates inbound messages, and sends outbound ones. The
/// only Raft state that it tracks is the current leader.
using network_actor = peer_network_interface<start, datagram, send_reply, flush>;

/// Serves clients: owns the state machine and the pending requests.
using router_actor = router_interface<client_request, client_requests, snapshot_tick, flush>;

struct replica_handles : consensus_handles {
  network_actor network;
  router_actor router;
};

} // namespace troupe::actors
