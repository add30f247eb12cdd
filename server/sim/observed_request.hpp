#pragma once

#include "server/cluster/log_payload.hpp"
#include "testkit/check/replay/replay.hpp"

namespace troupe::replay {

/// The `details` of an observation of a server. Its `command` only describes the operation, and its `reply`
/// is RESP.
struct server_request {
  cluster::database_index database = 0;
  cluster::operation operation;
};

/// @throws std::bad_any_cast if the observation is not a server's
inline const server_request& request_of(const observation& op) {
  return std::any_cast<const server_request&>(op.details);
}

} // namespace troupe::replay
