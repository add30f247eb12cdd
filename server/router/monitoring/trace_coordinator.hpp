#pragma once

#include "server/router/context.hpp"

namespace troupe::router {

/// Implements `TROUPE TRACE seconds`: all nodes record simultaneously, each to a local file, and the reply
/// lists the paths. Needs no quorum; unreachable nodes are skipped.
class trace_coordinator {
 public:
  explicit trace_coordinator(const context& node);

  /// Starts a cluster-wide trace for a client.
  void start(const resp::trace_request& request, const resp::cluster_status& cluster);
  /// Starts a local recording at the request of a node.
  void on_notice(replica_id from, const cluster::record_request& request);
  /// Collects the result from a peer or from this node.
  void on_notice(replica_id from, const cluster::record_response& response);
  /// Call about once per second.
  void check_timeout();

 private:
  struct participant {
    replica_id id;
    std::string name;
    std::optional<std::string> result;
  };

  void finish();

  const context& context_;
  std::uint64_t trace_id_;                     ///< of the latest trace
  std::optional<cluster::request_key> client_; ///< the waiting client; nullopt when idle
  instant deadline_;
  std::vector<participant> participants_;
};

} // namespace troupe::router
