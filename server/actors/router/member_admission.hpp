#pragma once
// Answers the nodes that want to join or rejoin the cluster, and turns away former members.

#include "server/actors/router/cluster_monitor.hpp"

#include <set>

namespace troupe::actors {

/// It keeps no request. It proposes the change and reports what is committed so far, and the node asks again.
class member_admission {
 public:
  member_admission(const router_context& context, const cluster_monitor& monitor)
      : context_(context), monitor_(monitor) {}

  void on_request(const cluster::bootstrap_requested& request);
  void on_request(const cluster::rejoin_requested& request);
  /// Call when a peer reports its status.
  void notify_if_removed(replica_id peer);
  /// This node is the former member.
  void on_removed(const cluster::removed_notice& notice);

  output_queue<cluster::bootstrap_response, rejoin_result, to_router, own_write, stop_node> output;

 private:
  const router_context& context_;
  const cluster_monitor& monitor_;
  std::set<replica_id> rejoining_; ///< nodes whose request has been logged
};

} // namespace troupe::actors
