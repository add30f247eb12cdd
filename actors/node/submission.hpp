#pragma once
// A request of the application, from `node::submit` until it has its reply.

#include "actors/node/state_task.hpp"
#include "protocol/node_messages.hpp"

namespace troupe::actors {

/// Numbers the requests of one start of a node, in the order of their submission.
using request_ticket = std::uint64_t;

/// The id under which other nodes and traces know a request. Its MID is unique in the cluster.
request_id make_request_id(replica_id node, session_id session, request_ticket ticket);
/// The ticket in the result of `make_request_id`; nullopt for another id.
std::optional<request_ticket> ticket_of(const request_id& id);

struct submission {
  request_ticket ticket = 0;
  troupe::command command = {};
  bool is_read = false;
  instant deadline = {}; ///< on the node's clock. It must not be before that of an earlier ticket
  request_id id = {};    ///< see `make_request_id`
  // At most one of these takes the place of the command.
  std::optional<admin_operation> admin = {};
  state_task_ptr task = {};                   ///< it counts as a read
  std::optional<std::string> transferee = {}; ///< the argument of `transfer_leadership`
  TROUPE_FIELDS("submission", id, command, is_read, admin);
};

/// Why a request has timed out while it waited for the leader.
constexpr const char* timeout_reason(replica_id leader) {
  return leader == no_replica ? "timed out: this node knows no leader"
                              : "timed out: the leader has not answered in time";
}

} // namespace troupe::actors
