#include "server/router/raft_options.hpp"

#include "protocol/cluster/tcp_raft_options.hpp"
#include "server/replication/read_lease.hpp"

namespace troupe::router {

raft::options server_raft_options(const server_timeouts& timeouts) {
  auto options = cluster::tcp_raft_options(timeouts.election, timeouts.heartbeat);
  // The router asks for this lease only with `read-consistency lease`.
  options.on_demand_lease = replication::read_lease::length;
  options.promise_time = replication::read_lease::promise_time;
  return options;
}

} // namespace troupe::router
