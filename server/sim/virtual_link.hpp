#pragma once
// The peer connections of simulated servers. Messages travel as the frames of server/peer/frames.hpp.
// Handshakes and address discovery are not simulated: a message reaches the node that has the receiver's id.
// Each link does ask its `identity_guard`s; see member_copies.cpp. It also drives a `connection_monitor` for
// each peer, as the real transport does.

#include "protocol/cluster/connection_monitor.hpp"
#include "server/cluster/cluster_link.hpp"
#include "server/cluster/identity_guard.hpp"
#include "server/sim/send_queue.hpp"
#include "server/sim/site.hpp"
#include "server/sim/stream_network.hpp"

#include <map>

namespace troupe::testkit {

class virtual_link;

/// The names and peer addresses of the first `count` nodes, sorted by name.
std::vector<cluster::listed_member> initial_cluster(const site& place, std::size_t count);

/// What the links of one cluster share.
struct peer_connections {
  struct connection {
    stream data;
    std::uint64_t resets = 0; ///< data sent before a reset does not arrive
    bool is_established = false;
    std::uint64_t generation = 0; ///< how often it has been established
    std::uint64_t dials = 0;      ///< also counts the attempts that have failed
  };

  simulation& sim;
  stream_network& network;
  site place;
  std::map<replica_id, virtual_link*> links{};                            ///< by node
  std::map<std::pair<replica_id, replica_id>, connection> by_endpoints{}; ///< by sending and receiving node
  cluster::incarnation_id last_incarnation = 0;
  instant silence_ended_at{}; ///< when a silent connection was last closed
  /// Sees each frame that a node sends, also if the receiving node is down.
  std::function<void(replica_id from, replica_id to, const std::string& bytes)> on_frame{};

  /// Whether any connection has been silent since then.
  bool has_been_silent(instant since) const;
};

/// Belongs to one incarnation of a node.
class virtual_link final : public cluster::cluster_link {
 public:
  struct callbacks {
    std::function<void(cluster::link_event)> on_event;
    std::function<void(const cluster::rejoin_response&)> on_rejoin_response;
    std::function<void(replica_id to, const peer_message&)> on_send;
    std::function<void(const std::string& address, const cluster::bootstrap_response&)> on_bootstrap_response;
    /// A member has tried to connect to this node, which has no id.
    std::function<void(const cluster::listed_member&)> on_member_seen;
    std::function<void(cluster::to_shard)> send_to_shard;
    /// Whether the thread that serves the sockets is paused or stalled.
    std::function<bool()> is_suspended;
  };

  virtual_link(peer_connections& connections, replica_id node, std::string name, callbacks handlers);
  /// Closes the connections. What has left the send queues still arrives.
  ~virtual_link() override;
  virtual_link(const virtual_link&) = delete;
  virtual_link& operator=(const virtual_link&) = delete;

  void send(replica_id to, peer_message message) override;
  void send(replica_id to, cluster::message message) override;
  void send(replica_id to, cluster::notice notice) override;
  void send(cluster::to_shard envelope) override { callbacks_.send_to_shard(std::move(envelope)); }
  void broadcast(const cluster::status_report& status, const state_checksum& checksum) override;
  void announce(const cluster::position_report& position) override;
  void respond_to_rejoin(replica_id requester, const cluster::rejoin_response& response) override;
  void respond_to_bootstrap(const cluster::bootstrap_response& response) override;
  void set_peers(const std::vector<cluster::peer_info>& peers) override;
  void reset_connections() override;
  std::map<replica_id, cluster::traffic_stats>
  traffic() const override; ///< only the round trips, without queueing

  /// Asks every other node to replace this member.
  void request_rejoin(replica_id member);
  void request_bootstrap(const std::string& address, const cluster::bootstrap_request& request);
  /// Breaks the connection on which this node sends to another, and loses the data in flight.
  void reset_connection(replica_id to);
  /// Makes that connection, if it is open, discard all data until this node replaces it.
  void silence_connection(replica_id to);
  /// From now on, the peers notice a closed connection only by a timeout.
  void lose_power() { has_power_ = false; }

  const cluster::identity_guard::process& process() const { return process_; }
  cluster::identity_guard& guard_of(replica_id member) { return guards_[member]; }
  /// Whether a frame of this process has arrived since then.
  bool has_heard(cluster::incarnation_id sender, instant since) const;
  /// Precondition: the member's guard has admitted the copy.
  void receive_from_copy(replica_id member, const std::string& address, std::string_view bytes);

  /// The type of the message in an encoded frame.
  static std::string describe(std::string_view bytes);

 private:
  /// Identifies the connection on which data was sent.
  struct route {
    replica_id from, to; ///< nodes
    replica_id member;   ///< the sender's id in Raft
    cluster::incarnation_id sender = 0, receiver = 0;
    std::uint64_t resets = 0, dial = 0;
  };
  /// This node's ends of its two connections with another.
  struct connection_ends {
    connection_ends(virtual_link& link, replica_id peer);

    cluster::connection_monitor monitor;
    send_queue queue;
    std::optional<route> outbound; ///< empty while that connection is closed
    bool has_position = false;     ///< that connection has carried a `position_report`
    std::uint64_t inbound_dial = 0, read_offset = 0;
  };

  template <class Frame>
  void transmit(replica_id node, Frame message);
  void send_piece(const route& path, send_queue::position sent, bool is_echo = false);
  void send_last_piece(const route& path, send_queue::position sent, std::string_view type,
                       std::string_view bytes);
  void probe(replica_id node, connection_ends& ends);
  static virtual_link* receiver_of(const peer_connections& connections, const route& path);
  void on_bytes(const route& path, send_queue::position arrived, bool is_echo = false);
  void reply(const route& path, std::function<void(virtual_link& sender)> on_arrival);
  void receive(replica_id node, replica_id member, std::string_view bytes);
  void admit(replica_id member, cluster::incarnation_id incarnation);
  void reject_former_member(replica_id node, replica_id member);
  void greet_empty_node(const cluster::peer_info& peer);
  bool is_former_member(replica_id member) const;
  std::string peer_address(replica_id node) const { return connections_.place.peer_address(node); }
  peer_connections::connection& connection(replica_id from, replica_id to) const;
  connection_ends& ends_with(replica_id node) { return ends_.try_emplace(node, *this, node).first->second; }
  route connect(replica_id to);
  void close(replica_id to);
  void disconnect(replica_id to, bool has_ended = false);

  peer_connections& connections_;
  simulation& sim_;
  replica_id node_;
  std::string name_;
  callbacks callbacks_;
  std::map<replica_id, connection_ends> ends_; ///< by node
  cluster::identity_guard::process process_;
  std::map<replica_id, cluster::identity_guard> guards_; ///< by member
  std::map<cluster::incarnation_id, instant> heard_at_;
  std::vector<cluster::peer_info> peers_;
  std::optional<cluster::position_report> position_;          ///< the last that was announced
  std::map<cluster::directory_id, replica_id> bootstrapping_; ///< the nodes that have sent requests
  std::map<replica_id, replica_id> rejoining_;                ///< likewise, by their old ids
  replica_id last_id_{0};                                     ///< the highest id in any list of peers
  bool has_power_ = true;
};

} // namespace troupe::testkit
