#pragma once
// The clients of the other nodes (server/docs/design/clients.md). Subscriber counts are copied to all peers,
// so that PUBLISH needs no round trip. CLIENT LIST and similar commands query the peers. A peer that stops
// responding is left out of both until it responds again.

#include "server/resp/peers/subscriber_feed.hpp"
#include "server/resp/pubsub/pubsub.hpp"

#include <deque>
#include <map>
#include <optional>
#include <set>

namespace troupe::resp {

class peer_clients {
 public:
  /// Timeouts are counted in ticks, so that a pause of this node does not look like a failure of its peers.
  static constexpr monotonic_micros tick_interval = std::chrono::milliseconds(500);
  /// The tick at which this node stops waiting for a response.
  static constexpr int response_timeout_ticks = 3;
  /// The tick without an update at which a peer's clients drop out of the counts.
  static constexpr int expiry_ticks = 6;

  /// @param hides_peers  for Redis Cluster clients, which add up what the nodes report. The peers' counts are
  ///   then kept apart from `channels`, and only scripts see them
  peer_clients(backend& node, client_list& clients, pubsub& channels, bool hides_peers)
      : node_(node), clients_(clients), channels_(channels), hides_peers_(hides_peers) {}

  // ---- for the owner

  /// Until this is called, there are no peers.
  /// @param first_id  see `cluster::initial_request_id`
  void enable(replica_id self, std::uint64_t first_id);
  /// Call when the node's status has changed.
  void update_members();
  /// Call before each `on_message`. Returns false if messages must be ignored, because there are no peers.
  bool admit(replica_id from);
  void on_message(replica_id from, cluster::subscriber_update& update);
  void on_message(replica_id from, const cluster::subscriber_ack& ack);
  void on_message(replica_id from, cluster::client_query_response& response);
  /// The number of the latest change of this node's subscriber counts.
  std::uint64_t last_change() const { return last_change_; }
  /// Answers a peer's query, once the peer has the changes that the query has made.
  /// @param change_before  `last_change` before the query ran
  void respond(replica_id to, cluster::client_query_response answer, std::uint64_t change_before);
  void on_disconnected(replica_id id);
  monotonic_micros next_deadline() const { return peers_.empty() ? monotonic_micros::max() : next_tick_at_; }
  /// Call at `next_deadline`.
  void on_tick();
  /// Sends the new changes. Call after every event.
  void flush();
  /// Sends the queries that are due. Returns the oldest query's client and result, if that query is complete.
  std::optional<std::pair<client_id, cluster::client_result>> advance_queries();

  // ---- for connections and commands

  /// Whether any peer responds. If not, nothing needs to wait.
  bool has_responsive_peer() const;
  /// Whether CLIENT LIST and similar commands have a peer to `query`.
  bool has_peer_to_query() const { return !hides_peers_ && has_responsive_peer(); }
  /// Whether a command that must reach every node has another one to reach, responsive or not.
  bool has_other_member() const { return !hides_peers_ && !members_.empty(); }
  /// The peers' subscribers that `channels` does not count. Only scripts see them.
  const pubsub& hidden_channels() const { return hidden_channels_; }
  bool is_responsive(replica_id id) const { return peers_.contains(id) && peers_.at(id).feed.is_started(); }
  /// Whether the counts lack some that are about to arrive, as after startup. Postponed clients are resumed
  /// when this ends.
  bool is_synchronizing() const;
  /// Whether subscriptions have changed faster than a peer takes the changes, so that further ones must wait.
  /// Postponed clients are resumed when this ends.
  bool is_backlogged() const { return is_backlogged_; }
  /// The responsive peer that a client with this id would be connected to.
  std::optional<replica_id> node_of(client_id client) const;
  /// Of all nodes. Those of the peers are up to one tick old.
  cluster::client_totals totals() const;

  /// Tells the peers a new count, and holds back the client's output until they have acknowledged it.
  void on_subscription_changed(connection& client, cluster::subscription_kind kind, std::string_view name,
                               std::size_t count);
  /// Runs the operation on the peers. `advance_queries` returns the sum of their results.
  /// @param names_missed  the result instead has a line with the name of each member that has not answered
  void query(client_id client, cluster::client_operation operation, bool names_missed = false);

 private:
  /// This node's copy of a peer's counts. The counts themselves are in `pubsub`.
  struct count_copy {
    std::optional<std::uint64_t> last_id{}; ///< of the last accepted update; empty if there is no copy
    cluster::client_totals totals{};
    bool is_complete = false;
    int silent_ticks = 0;
    int synchronizing_ticks = 0; ///< how much longer commands wait for `is_complete`
  };
  struct peer {
    subscriber_feed feed; ///< stopped while the peer is unresponsive
    int unacknowledged_ticks = 0;
    count_copy copy{};
    /// Each waits until the peer has a change, so that it no longer counts a client that it has killed.
    std::vector<std::pair<std::uint64_t, cluster::client_query_response>> held_responses{};
  };
  struct pending_query {
    client_id client;
    cluster::client_operation operation;
    bool names_missed = false;
    std::uint64_t id = 0; ///< 0: not sent yet
    std::set<replica_id> awaited{};
    std::set<replica_id> answered{};
    int ticks = 0;
    cluster::client_result result{};
  };

  void add_peer(replica_id id);
  void tick(replica_id id, peer& node);
  void start_feed(peer& node);
  void send_update(replica_id id, peer& node);
  void mark_unresponsive(replica_id id, peer& node);
  void discard_copy(replica_id id, count_copy& copy);
  void end_synchronizing(count_copy& copy);
  void update_backlog();
  void release_outputs();
  void release_responses(replica_id id, peer& node);
  void send_query(pending_query& query);
  cluster::client_totals count_local_clients() const;

  backend& node_;
  client_list& clients_;
  pubsub& channels_;
  bool hides_peers_;
  pubsub hidden_channels_{clients_};
  pubsub& remote_channels_ = hides_peers_ ? hidden_channels_ : channels_; ///< has the peers' counts
  replica_id self_ = no_replica;
  std::uint64_t last_id_ = 0; ///< of a query
  std::set<replica_id> members_;
  std::map<replica_id, peer> peers_; ///< the other members, and nodes that this one does not know yet
  monotonic_micros next_tick_at_{0};
  cluster::client_totals local_totals_; ///< as of the last tick, because counting takes linear time

  bool is_backlogged_ = false;
  std::uint64_t last_change_ = 0;                   ///< numbers the changes of this node's counts
  std::uint64_t released_change_ = 0;               ///< no output waits for this change or an earlier one
  std::map<client_id, std::uint64_t> held_outputs_; ///< the change that each waits for
  std::deque<pending_query> queries_;               ///< completed in order
};

} // namespace troupe::resp
