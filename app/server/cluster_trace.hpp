#pragma once
#include "actors/network/redis/surroundings.hpp"
#include "app/server/recording.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/cluster/report.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::app {

/// `TROUPE TRACE 5`: all servers record at the same time, each into a file of its own, and the client is told
/// where these are. No majority is needed: who is not heard is left out.
class cluster_trace {
 public:
  struct neighbours {
    std::function<redis::cluster_facts()> cluster;
    std::function<void(replica_id to, nodes::notice)> tell;
    std::function<void(client_reply)> answer;
  };

  /// @param initial_id  request ids count up from here; see nodes::initial_request_id()
  cluster_trace(asio::io_context& io, recording& own, replica_id self, std::uint64_t initial_id, neighbours n)
      : own_(own), self_(self), neighbours_(std::move(n)), patience_(io), number_(initial_id) {}

  /// For a client.
  void begin(request_id who, duration length);
  /// For another server.
  void hear(replica_id from, const nodes::record_request& r);
  /// From another server, or this one.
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

  std::uint64_t number_;             ///< of the latest
  std::optional<request_id> client_; ///< who waits for it; nothing: it is over
  std::vector<server> servers_;
};

} // namespace troupe::app
