#pragma once
// The typed interfaces of the four actors.

#include "actors/messages.hpp"
#include "actors/runtime/caf.hpp"

// These messages never leave the process, so CAF does not need to serialize them.
#define TROUPE_LOCAL_MESSAGES(add)                                                                           \
  add(start) add(datagram) add(outbound) add(client_answer) add(standing_changed) add(propose)               \
      add(read_requests) add(client_requests) add(state_saved) add(locate_leader) add(leader_heard)          \
          add(hand_over) add(reconfigure) add(write_done) add(flush) add(wake) add(write) add(sync_done)     \
              add(committed) add(install_snapshot) add(outcomes) add(reads_ready) add(reads_refused)         \
                  add(room_again) add(save_more) add(lease_over) add(client_answers) add(pass_time)          \
                      add(look_at_time) add(to_servers) add(from_server) add(members_changed)                \
                          add(look_at_waiting) add(hand_in_again) add(timeouts_extended) add(set_log_clock)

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
using network_actor = takes<start, datagram, outbound, client_answer, client_answers, standing_changed, flush,
                            to_servers, members_changed>;

/// Serves clients: owns the state machine and the pending requests.
using router_actor = takes<client_request, client_requests, standing_changed, committed, install_snapshot,
                           outcomes, reads_ready, reads_refused, lease_over, leader_heard, room_again,
                           save_more, look_at_time, flush, timeouts_extended>;

/// A server's router also exchanges messages with the routers of its peers.
using server_router_actor = router_actor::extend<caf::reacts_to<from_server>, caf::reacts_to<look_at_waiting>,
                                                 caf::reacts_to<hand_in_again>>;

/// Drives the Raft core and executes its effects.
using raft_actor = takes<start, raft::received, propose, pass_time, read_requests, locate_leader, state_saved,
                         hand_over, reconfigure, members_changed, write_done, flush, wake, set_log_clock>;

/// Persists writes in order and reports when they are durable.
using log_store_actor = takes<write, sync_done>;

/// The actors of one replica. Filled in before the first message is sent.
struct rooms {
  network_actor network; ///< sends replies to clients
  network_actor links;   ///< talks to peers; equals `network` unless clients have their own thread
  router_actor router;
  raft_actor raft;
  log_store_actor log_store;
};

} // namespace troupe::actors
