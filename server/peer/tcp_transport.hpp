#pragma once
// The TCP transport between nodes. Each node has an outbound connection to every peer for sending, and an
// inbound connection from every peer for receiving.

#include "actors/net/dialer.hpp"
#include "actors/net/listener.hpp"
#include "actors/net/log_limiter.hpp"
#include "actors/net/pending_handshakes.hpp"
#include "actors/runtime/asio.hpp"
#include "server/cluster/cluster_link.hpp"
#include "server/cluster/identity_guard.hpp"
#include "server/cluster/rejoin.hpp"
#include "server/cluster/status_report.hpp"
#include "server/peer/address_overrides.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace troupe::peer {

class peer_exchange;
class shard_link;
struct hello;
struct identity_claim;
struct introduction;
struct rejection;

/// Bounds what the connections to other shards may use.
struct shard_link_limits {
  /// Includes attempts to connect. It allows for two to each node of 32 shards of seven.
  std::size_t connections = 448;
  /// The bytes that may wait for one node, and for all. One more frame is admitted beyond each limit.
  std::size_t node_queue_bytes = 16 << 20;
  std::size_t total_queue_bytes = 128 << 20;
  /// A connection is closed after one to two such periods without a message in either direction.
  std::chrono::milliseconds idle_time = std::chrono::seconds(30);
};

/// Runs entirely on the thread of its io_context. Delivery is best effort: messages are dropped while a peer
/// is disconnected or its queue is full, and senders retransmit. An invalid frame closes the connection.
class tcp_transport : public cluster::cluster_link {
 public:
  struct identity {
    std::string cluster; ///< the unique cluster name
    replica_id id;
    std::string name; ///< with TLS, must match the certificate's common name
  };
  using rejoin_handler = std::function<void(const cluster::rejoin_response&)>;
  struct callbacks {
    /// Receives the frames of one read, or one change of a connection's state.
    std::function<void(std::vector<cluster::link_event>)> on_events;
    std::function<void(const std::string&)> log;
  };

  static constexpr std::chrono::seconds min_peer_timeout{4}; ///< each peer sends a report every second

  /// @param tls  used for both directions; if null, peers must be on loopback, and of this Unix user
  tcp_transport(asio::io_context& io, asio::ssl::context* tls, callbacks handlers,
                net::resolver::lookup_function lookup = net::resolver::system_lookup);
  ~tcp_transport() override;

  /// @throws boost::system::system_error if the address cannot be bound
  void listen(const std::string& address, std::uint16_t port);
  /// Call before any message is sent or received.
  void set_identity(identity self) { self_ = std::move(self); }
  /// Sets the address at which peers reach this node. Without a host they use the address that its
  /// connections come from, and without a port that of the listener.
  void advertise(host_port address) { advertised_ = std::move(address); }
  /// Raises the time after which an unresponsive TCP connection is dropped. Call before connections are made.
  void raise_peer_timeout(std::chrono::seconds timeout) { peer_timeout_ = std::max(peer_timeout_, timeout); }
  /// Large frames are dropped while more than this many bytes wait for their peer.
  void limit_send_queues(std::size_t bytes) { send_queue_limit_ = bytes; }
  /// Lets this node talk to those of other shards. Call after `set_identity` and `raise_peer_timeout`.
  void enable_shards(const shard_link_limits& limits = {});
  /// How long a peer with the same settings may need to connect once its name for this node resolves.
  static std::chrono::seconds max_reconnect_time(std::chrono::seconds peer_timeout, bool has_tls);
  /// The port of the first listener; 0 if there is none.
  std::uint16_t port() const;

  void send(replica_id to, peer_message message) override;
  void send(replica_id to, cluster::message message) override;
  void send(replica_id to, cluster::notice notice) override;
  void send(cluster::to_shard envelope) override;
  void broadcast(const cluster::status_report& status, const state_checksum& checksum) override;
  void announce(const cluster::position_report& position) override;
  void respond_to_rejoin(replica_id requester, const cluster::rejoin_response& response) override;
  void respond_to_bootstrap(const cluster::bootstrap_response& response) override;
  void set_peers(const std::vector<cluster::peer_info>& members) override;
  void reset_connections() override;
  std::map<replica_id, cluster::traffic_stats> traffic() const override;
  /// Sets the addresses at which to dial the members with these names; see `addresses_of`. They also serve as
  /// seeds while this node has not learned of its own join. Call before the peers are known.
  void use_contacts(std::vector<cluster::listed_member> contacts);
  /// Restores what earlier processes have decided where the list and the log disagree. `on_change` must store
  /// the new record before it returns. Call before `use_contacts`.
  void use_overrides(address_overrides::record saved,
                     std::function<void(const address_overrides::record&)> on_change);
  /// From now on the transport sends only rejoin requests, repeatedly, to `peers` and to every peer that
  /// connects to it.
  void request_rejoin(const std::vector<cluster::peer_info>& peers, rejoin_handler on_response);
  /// For a node without an id: from now on the transport accepts only bootstrap requests, and reports every
  /// member of any cluster that tries to connect.
  void await_bootstrap(std::function<void(cluster::listed_member)> on_member_seen) {
    on_member_seen_ = std::move(on_member_seen);
  }
  /// The handler is called when a node reports that an older process has this node's identity.
  void on_original_found(std::function<void()> handler) { on_original_found_ = std::move(handler); }
  /// Call with each rejection of a hello of this node.
  void on_rejected(const rejection& reply) const;
  /// How this node introduces itself.
  hello make_hello() const;
  cluster::incarnation_id incarnation() const { return incarnation_; }
  /// Prepares a single request to a peer port. It must finish or be cancelled before the transport ends.
  /// @param timeout  the default outlasts the receiver's attempt to connect back
  std::shared_ptr<peer_exchange> make_exchange(net::dialer::target peer,
                                               std::chrono::seconds timeout = std::chrono::seconds(15));
  asio::io_context& io() { return io_; }

 private:
  class outbound_connection;
  class inbound_connection;
  /// How far this node has come in finding its peers; see `addresses_of`.
  enum class search_phase : unsigned char { listed_addresses, all_addresses, has_met_majority };

  outbound_connection* find_outbound(replica_id id);
  outbound_connection& outbound_to(replica_id id);
  const cluster::peer_info* find_member(replica_id id) const;
  bool is_former_member(replica_id id) const { return id <= last_id_ && !find_member(id); }
  introduction make_introduction() const;
  duration uptime() const;
  const std::shared_ptr<cluster::identity_guard>& guard_of(replica_id id);
  identity_claim claim_of(const hello& sender, cluster::incarnation_id incarnation,
                          const std::string& address);
  std::set<std::string> addresses_of(const cluster::peer_info& member) const;
  void refuse(replica_id id, std::string reason);
  /// Why this process of a member is refused; null if it is not.
  const std::string* find_refusal(replica_id id, cluster::incarnation_id incarnation) const;
  void check_majority();
  void update_overrides();
  void update_addresses();
  void log_abandoned_addresses();
  bool is_listed_address(const std::string& address) const;
  void on_member_found(const std::string& name, const std::string& endpoint);
  void log_rarely(const std::string& topic, const std::string& line);
  static std::string describe_node(replica_id id, const std::string& name);
  void add_member_addresses(const cluster::peer_info& member);
  void report(cluster::link_event event) { callbacks_.on_events({std::move(event)}); }
  void schedule_seed_query(duration delay);
  void connect_to_contacts();
  void add_seed_connection(const std::string& address);
  void close_seed_connections();
  void gossip_addresses();
  void on_accept(asio::ip::tcp::socket socket);
  void add_inbound(std::unique_ptr<net::stream> accepted);

  asio::io_context& io_;
  identity self_;
  const cluster::incarnation_id incarnation_;
  const instant started_at_;
  std::function<void()> on_original_found_;
  std::map<replica_id, std::shared_ptr<cluster::identity_guard>> guards_;
  struct refused_process {
    cluster::incarnation_id incarnation = 0;
    std::string reason;
  };
  std::map<replica_id, refused_process> refused_;
  std::optional<cluster::position_report> position_; ///< the last that was announced
  search_phase search_ = search_phase::listed_addresses;
  host_port advertised_;
  asio::ssl::context* tls_;
  callbacks callbacks_;
  net::log_limiter log_limiter_;
  std::chrono::seconds peer_timeout_ = min_peer_timeout;
  std::size_t send_queue_limit_ = 64 << 20;
  rejoin_handler on_rejoin_response_; ///< null unless this node is rejoining
  std::vector<std::unique_ptr<net::listener>> listeners_;
  std::map<replica_id, std::shared_ptr<outbound_connection>> outbound_; ///< one per peer with a known address
  std::vector<std::shared_ptr<outbound_connection>> seed_connections_;
  net::resolver resolver_;
  asio::steady_timer seed_timer_;
  std::map<replica_id, std::shared_ptr<inbound_connection>> inbound_;
  std::map<replica_id, std::weak_ptr<inbound_connection>> rejoining_; ///< awaiting `respond_to_rejoin`
  std::map<cluster::directory_id, std::weak_ptr<inbound_connection>> bootstrapping_; ///< likewise
  std::function<void(cluster::listed_member)> on_member_seen_; ///< null unless this node has no id
  std::unique_ptr<shard_link> shards_;                         ///< null unless this node is sharded
  net::pending_handshakes handshakes_{callbacks_.log};
  std::vector<cluster::peer_info> members_;
  std::vector<cluster::listed_member> contacts_;
  address_overrides overrides_;
  std::function<void(const address_overrides::record&)> on_overrides_changed_; ///< may be null
  replica_id last_id_{0}; ///< the highest member id ever seen
  /// Connections that have not completed the `hello` exchange, oldest first.
  std::list<std::weak_ptr<inbound_connection>> unauthenticated_;
};

} // namespace troupe::peer
