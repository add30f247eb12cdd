#pragma once
// Carries invalidations to REDIRECT targets on other nodes, over a link that may lose messages.

#include "server/resp/node/backend.hpp"
#include "server/resp/wire/parser.hpp"

#include <map>

namespace troupe::resp {

/// One message for each target is in flight. Meanwhile further keys are collected for the next.
class redirect_queue {
 public:
  static constexpr monotonic_micros retransmit_interval = std::chrono::milliseconds(500);
  static constexpr monotonic_micros timeout = std::chrono::seconds(2);
  /// If more keys are waiting for one target, it is told to invalidate all keys instead.
  static constexpr std::size_t max_waiting_bytes = 256 << 10;

  bool is_empty() const { return streams_.empty(); }
  /// Makes sure that a message for the target is sent, even without keys.
  void announce(replica_id node, client_id target) { streams_.try_emplace(target, stream{node}); }
  /// @param keys  empty: all keys
  void add(replica_id node, client_id target, arg_span keys);
  void on_ack(const cluster::invalidation_ack& ack);
  /// Sends what is due. Returns the targets whose node has not responded in time, and forgets their messages.
  std::vector<client_id> advance(backend& link);
  monotonic_micros next_deadline() const;

 private:
  struct stream {
    replica_id node;
    std::vector<std::string> waiting{};
    std::size_t waiting_bytes = 0; ///< above `max_waiting_bytes`: all keys
    std::optional<cluster::redirected_invalidation> in_flight{};
    monotonic_micros first_sent_at{0};
    monotonic_micros send_at{0};
  };

  std::map<client_id, stream> streams_; ///< of the targets that have a message waiting or in flight
  std::uint64_t last_id_ = 0;
};

} // namespace troupe::resp
