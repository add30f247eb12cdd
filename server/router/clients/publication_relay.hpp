#pragma once
// Carries PUBLISH to the subscribers of other shards: at most once, and in the order of the publisher's node.

#include "server/cluster/log_payload.hpp"
#include "server/cluster/shards/shard_messages.hpp"
#include "server/resp/topology/shard_view.hpp"
#include "server/store/result.hpp"

#include <map>

namespace troupe::router {

/// The publisher's node sends each message to one node of every other shard, which logs it. The origin is
/// that node's session, so a replay sends nothing. Order is enforced when the entry is applied, because two
/// receiving nodes, or a repeated message, can put any sequence into the log.
class publication_relay {
 public:
  /// The limit on received messages that are not in the log yet. Further ones are dropped.
  static constexpr std::size_t max_pending_bytes = 32 << 20;
  /// The most origins that are tracked. Beyond that, the one that has been silent for longest is forgotten.
  static constexpr std::size_t max_origins = 4'096;

  explicit publication_relay(std::string session) : session_(std::move(session)) {}

  // ---- at the publisher

  /// Call with the events of each write of this node's own clients.
  void on_client_write(const std::vector<store::event>& events);
  /// Appends the unsent publications to `out`, once for each other shard.
  void send(const resp::shard_view& view, std::vector<cluster::to_shard>& out);

  // ---- at the other shards

  /// Returns the bytes that the message counts against the limit, or nullopt if it is dropped. Otherwise the
  /// caller logs it.
  std::optional<std::size_t> admit(const cluster::relay_publication& message);
  /// An admitted message has been applied, or has failed.
  void release(std::size_t bytes) { pending_bytes_ -= bytes; }
  /// Call for every write. Removes the events of a relayed message that is late or repeated.
  void on_applied(const cluster::operation& write, std::vector<store::event>& events) {
    if (const auto* const entry = std::get_if<cluster::relay_publication>(&write))
      on_logged(*entry, events);
  }

 private:
  struct origin {
    std::uint64_t sequence = 0; ///< of the last message that was delivered
    std::uint64_t used_at = 0;  ///< a value of `deliveries_`
  };

  void on_logged(const cluster::relay_publication& entry, std::vector<store::event>& events);
  bool is_late(const cluster::relay_publication& message) const;

  std::string session_;
  std::uint64_t last_sequence_ = 0;
  std::vector<cluster::forwarded_publications> unsent_;
  std::size_t last_unsent_bytes_ = 0; ///< of `unsent_.back()`
  std::size_t pending_bytes_ = 0;
  std::map<std::string, origin> origins_;
  std::uint64_t deliveries_ = 0;
};

} // namespace troupe::router
