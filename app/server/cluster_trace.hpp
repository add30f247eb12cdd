#pragma once
#include "actors/network/redis/surroundings.hpp"
#include "app/server/recording.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/cluster/report.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::app {

/// Implements `TROUPE TRACE seconds`: all nodes record simultaneously, each to a local file, and the reply
/// lists the paths. Needs no quorum; unreachable nodes are skipped.
class cluster_trace {
 public:
  struct neighbours {
    std::function<redis::cluster_facts()> cluster;
    std::function<void(replica_id to, nodes::notice)> tell;
    std::function<void(client_reply)> answer;
  };

  /// @param initial_id  request ids count up from here; see cluster::initial_request_id()
  cluster_trace(asio::io_context& io, recording& own, replica_id self, std::uint64_t initial_id, neighbours n)
      : own_(own), self_(self), neighbours_(std::move(n)), patience_(io), number_(initial_id) {}

  /// Starts a cluster-wide trace for a client.
  void begin(request_id who, duration length);
  /// Starts a local recording at a peer's request.
  void hear(replica_id from, const nodes::record_request& r);
  /// Collects the result from a peer or from this node.
  void hear(replica_id from, const nodes::recorded& r);

 private:
  struct server {
    replica_id id;
    std::string name;
    std::optional<std::string> answer;
  };

  void record(duration length, std::uint64_t number, std::function<void(nodes::recorded)> then);
  void answer();

  recording& own_;
  replica_id self_;
  neighbours neighbours_;
  asio::steady_timer patience_;

  std::uint64_t number_;             ///< id of the latest trace
  std::optional<request_id> client_; ///< the waiting client; nullopt when idle
  std::vector<server> servers_;
};

} // namespace troupe::app
