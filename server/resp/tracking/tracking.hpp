#pragma once
// CLIENT TRACKING: tells clients when the keys that they may have cached change. See
// server/docs/redis.md.

#include "server/resp/peers/peer_clients.hpp"
#include "server/resp/tracking/redirect_queue.hpp"
#include "server/resp/tracking/tracking_table.hpp"

namespace troupe::resp {

using key_list = std::vector<std::string_view>;

/// Sees replies and changes in the order in which this node has executed them.
class client_tracking {
 public:
  static constexpr monotonic_micros barrier_interval = std::chrono::seconds(1);
  /// If the node cannot confirm for this long that it has seen all writes, it invalidates all keys.
  static constexpr monotonic_micros max_staleness = std::chrono::seconds(3);

  client_tracking(const settings& config, backend& node, client_list& connections, const peer_clients& peers)
      : settings_(config), node_(node), connections_(connections), peers_(peers) {}

  /// Whether any client of this node has tracking on.
  bool is_active() const { return !clients_.empty(); }
  std::size_t client_count() const { return clients_.size(); }
  const tracking_table& table() const { return table_; }
  /// The number of distinct prefixes.
  std::size_t prefix_count() const;

  void enable(connection& client, tracking_options options);
  void disable(connection& client);
  /// Call when a client has disconnected.
  void remove(connection& client);
  /// Tells a target's node that the target is about to depend on this node.
  void announce_redirect(replica_id node, client_id target) { redirects_.announce(node, target); }

  /// Remembers the keys of a command that has just been executed, if it is read-only.
  void remember_reads(const connection& reader, arg_span args);
  /// @param origin  the client whose command caused the activity, or null
  /// @param tracks_reads  whether to remember the keys that this command has read
  void on_activity(const std::vector<store::event>& events, connection* origin, bool tracks_reads);
  /// Tells one client to drop its whole cache.
  void invalidate_all(connection& client);
  /// Call when the client's user, or that user's rules, have changed.
  void on_user_changed(connection& client);
  /// Tells all clients to drop their caches.
  void invalidate_everything();

  void on_message(replica_id from, const cluster::redirected_invalidation& message);
  void on_message(const cluster::invalidation_ack& ack);
  /// Handles timeouts, and evicts keys above the limits. Call after every event, and at `next_deadline`.
  void advance();
  monotonic_micros next_deadline() const;

 private:
  class invalidation_sender;
  using clients = std::map<client_id, connection*>;
  /// Another node that sends invalidations to clients of this one.
  struct source {
    std::set<client_id> targets;
    int missed_checks = 0; ///< consecutive ones at which it was unresponsive
  };

  void invalidate_readers(std::string_view key, const connection* writer);
  void broadcast(invalidation_sender& sender, connection& client, const std::vector<store::event>& events,
                 const connection* origin);
  /// Leaves out the keys that the client's user may not know.
  void invalidate(invalidation_sender& sender, connection& client, arg_span keys);
  /// @param keys  empty: all keys
  void deliver(invalidation_sender& sender, connection& client, const key_list& keys);
  void break_redirect(connection& client);
  void on_redirect_timeout(client_id target);
  void evict_keys();
  void check_staleness();
  void check_sources();

  const settings& settings_;
  backend& node_;
  client_list& connections_;
  const peer_clients& peers_;
  clients clients_;
  clients broadcast_clients_; ///< a subset of `clients_`
  tracking_table table_;
  redirect_queue redirects_;
  std::map<replica_id, source> sources_;
  monotonic_micros next_source_check_at_{0};
  monotonic_micros next_barrier_at_{0};
  /// The clients have been told of all writes that were committed before this time.
  monotonic_micros current_as_of_{0};
};

} // namespace troupe::resp
