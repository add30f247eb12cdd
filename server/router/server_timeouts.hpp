#pragma once

#include "protocol/types.hpp"

namespace troupe::router {

/// The timeouts that an operator can set. Slow disks and peers stretch them: see raft::timeout_backoff.
struct server_timeouts {
  /// The shortest time without a message from the leader after which a follower starts an election.
  std::chrono::milliseconds election{900};
  /// The longest time between two messages from the leader to a follower.
  std::chrono::milliseconds heartbeat{250};
  /// How long a command waits while nothing commits before the client gets an error.
  std::chrono::milliseconds request{5'000};
};

} // namespace troupe::router
