#pragma once
#include "actors/network/redis/backend.hpp"
#include "app/server/recording.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/cluster/status_report.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::app {

/// Implements `TROUPE TRACE seconds`: all nodes record simultaneously, each to a local file, and the reply
/// lists the paths. Needs no quorum; unreachable nodes are skipped.
class cluster_trace {
 public:
  struct callbacks {
    std::function<redis::cluster_status()> cluster;
    std::function<void(replica_id to, cluster::notice)> send_to_peer;
    std::function<void(client_reply)> reply;
  };

  /// @param initial_id  request ids count up from here; see cluster::initial_request_id()
  cluster_trace(asio::io_context& io, recording& local, replica_id self, std::uint64_t initial_id,
                callbacks handlers)
      : local_(local), self_(self), callbacks_(std::move(handlers)), timeout_timer_(io),
        trace_id_(initial_id) {}

  /// Starts a cluster-wide trace for a client.
  void start(request_id client, duration length);
  /// Starts a local recording at a peer's request.
  void on_message(replica_id from, const cluster::record_request& request);
  /// Collects the result from a peer or from this node.
  void on_message(replica_id from, const cluster::record_response& response);

 private:
  struct participant {
    replica_id id;
    std::string name;
    std::optional<std::string> result;
  };

  void record(duration length, std::uint64_t trace_id, std::function<void(cluster::record_response)> on_done);
  void finish();

  recording& local_;
  replica_id self_;
  callbacks callbacks_;
  asio::steady_timer timeout_timer_;

  std::uint64_t trace_id_;           ///< id of the latest trace
  std::optional<request_id> client_; ///< the waiting client; nullopt when idle
  std::vector<participant> participants_;
};

} // namespace troupe::app
