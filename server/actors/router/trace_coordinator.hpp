#pragma once

#include "server/actors/router/response_builder.hpp"
#include "server/actors/router/router_context.hpp"

namespace troupe::actors {

/// Implements `TROUPE TRACE seconds`: all nodes record simultaneously, each to a local file, and the reply
/// lists the paths. Needs no quorum; unreachable nodes are skipped.
class trace_coordinator {
 public:
  /// Passes the result of a local recording to this node's router. Called on any thread.
  using result_sender = std::function<void(replica_id initiator, cluster::record_response)>;

  trace_coordinator(const router_context& context, response_builder& responses, result_sender send_result);

  /// Starts a cluster-wide trace for a client.
  void start(const resp::trace_request& request, const resp::cluster_status& cluster);
  /// Starts a local recording at the request of a node.
  void on_notice(replica_id from, const cluster::record_request& request);
  /// Collects the result from a peer or from this node.
  void on_notice(replica_id from, const cluster::record_response& response);
  /// Call about once per second.
  void check_timeout();

  output_queue<send_notice> output;

 private:
  struct participant {
    replica_id id;
    std::string name;
    std::optional<std::string> result;
  };

  void finish();

  const router_context& context_;
  response_builder& responses_;
  result_sender send_result_;
  std::uint64_t trace_id_;                     ///< of the latest trace
  std::optional<cluster::request_key> client_; ///< the waiting client; nullopt when idle
  instant deadline_;
  std::vector<participant> participants_;
};

} // namespace troupe::actors
