#pragma once

#include "server/replication/write_forwarder.hpp"
#include "server/router/context.hpp"

#include <optional>

namespace troupe::router {

/// Lets an operator's transfer of leadership overtake a backlog. The request is a log entry. If that is slow
/// to commit, the operator's node sends a copy outside its session, on which the leader acts without logging
/// it. The entry still decides the reply.
class urgent_transfer {
 public:
  urgent_transfer(const context& node, replication::write_forwarder& writes)
      : context_(node), writes_(writes) {}

  /// Notes the request of a client of this node.
  void watch(cluster::request_key key, const cluster::request_transfer& request) {
    watched_ = {key, request, context_.now()};
  }
  /// Sends the copy, if it is due. Call once per second.
  void check();
  /// Acts on a message that is such a copy. Returns whether it is one.
  bool intercept(const cluster::forward_request& message) const;

 private:
  struct watched_request {
    cluster::request_key key;
    cluster::request_transfer request;
    instant arrived_at;
  };

  void execute(const cluster::request_transfer& request) const;

  const context& context_;
  replication::write_forwarder& writes_;
  std::optional<watched_request> watched_;
};

} // namespace troupe::router
