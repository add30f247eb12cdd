#pragma once
// The typed interfaces of the four actors.

#include "actors/messages.hpp"
#include "actors/runtime/caf.hpp"

// These messages never leave the process, so CAF does not need to serialize them.
#define TROUPE_LOCAL_MESSAGES(add)                                                                           \
  add(start) add(datagram) add(outbound) add(send_reply) add(role_changed) add(propose) add(read_requests)   \
      add(client_requests) add(snapshot_taken) add(locate_leader) add(leader_contact)                        \
          add(transfer_leadership) add(reconfigure) add(write_done) add(flush) add(raft_tick) add(write)     \
              add(sync_done) add(committed) add(install_snapshot) add(proposal_outcomes) add(reads_ready)    \
                  add(reads_rejected) add(backpressure_released) add(snapshot_tick) add(lease_expired)       \
                      add(send_replies) add(advance_time) add(expiry_tick) add(to_peers) add(from_peer)      \
                          add(members_changed) add(timeout_tick) add(retransmit) add(timeouts_extended)      \
                              add(set_log_clock)

#define TROUPE_ALLOW(name) CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::name)
TROUPE_LOCAL_MESSAGES(TROUPE_ALLOW)
#undef TROUPE_ALLOW
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::client_request)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::raft::received)

#define TROUPE_ADD(name) CAF_ADD_TYPE_ID(troupe, (troupe::actors::name))
CAF_BEGIN_TYPE_ID_BLOCK(troupe, first_custom_type_id)
TROUPE_LOCAL_MESSAGES(TROUPE_ADD)
CAF_ADD_TYPE_ID(troupe, (troupe::client_request))
CAF_ADD_TYPE_ID(troupe, (troupe::raft::received))
CAF_END_TYPE_ID_BLOCK(troupe)
#undef TROUPE_ADD

namespace troupe::actors {

/// Connects the replica to its transport: parses and validates inbound messages, and sends outbound ones. The
/// only Raft state that it tracks is the current leader.
using network_actor = actor_interface<start, datagram, outbound, send_reply, send_replies, role_changed,
                                      flush, to_peers, members_changed>;

/// Serves clients: owns the state machine and the pending requests.
using router_actor =
    actor_interface<client_request, client_requests, role_changed, committed, install_snapshot,
                    proposal_outcomes, reads_ready, reads_rejected, lease_expired, leader_contact,
                    backpressure_released, snapshot_tick, expiry_tick, flush, timeouts_extended>;

/// A server's router also exchanges messages with the routers of its peers.
using server_router_actor =
    router_actor::extend<caf::reacts_to<from_peer>, caf::reacts_to<timeout_tick>, caf::reacts_to<retransmit>>;

/// Drives the Raft core and executes its effects.
using raft_actor = actor_interface<start, raft::received, propose, advance_time, read_requests, locate_leader,
                                   snapshot_taken, transfer_leadership, reconfigure, members_changed,
                                   write_done, flush, raft_tick, set_log_clock>;

/// Persists writes in order and reports when they are durable.
using log_store_actor = actor_interface<write, sync_done>;

/// The actors of one replica. Filled in before the first message is sent.
struct actor_handles {
  network_actor network;      ///< sends replies to clients
  network_actor peer_network; ///< talks to peers; equals `network` unless clients have their own thread
  router_actor router;
  raft_actor raft;
  log_store_actor log_store;
};

} // namespace troupe::actors
