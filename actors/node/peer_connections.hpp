#pragma once
// A node's connections to its peers: the handshake, reconnecting, and replacing a connection that has gone
// silent. It has no socket. actors/node/tcp_connector.hpp provides real connections, and the testkit
// simulated ones.

#include "actors/node/founding.hpp"
#include "actors/node/frames.hpp"
#include "actors/node/messages.hpp"

#include <functional>
#include <list>
#include <memory>

namespace troupe::actors {

/// An ordered stream of frames in both directions. No function calls `peer_connections` before it returns.
class connection {
 public:
  virtual ~connection() = default;
  /// Queues a frame, and returns its size in bytes.
  virtual std::size_t send(const frames::frame& message) = 0;
  /// What has not left this node yet.
  virtual std::size_t queued_bytes() const = 0;
  /// Discards what is queued. Nothing more is reported about this connection.
  virtual void close() = 0;
  /// The host at the other end, for the log.
  virtual std::string remote_host() const = 0;
  /// The common name in the other end's certificate; nullopt without TLS.
  virtual std::optional<std::string> certificate_name() const = 0;

  /// A larger frame is an error. It rises once the other end is known to be a member.
  std::size_t max_frame_bytes = frames::max_handshake_bytes;
};
using connection_ptr = std::shared_ptr<connection>;

/// What `peer_connections` needs from the node's host.
class connection_host {
 public:
  virtual ~connection_host() = default;
  /// The node's monotonic clock.
  virtual instant now() = 0;
  /// Calls `action` later on the node's thread, unless the node has been destroyed.
  virtual void schedule(duration delay, std::function<void()> action) = 0;
  /// Starts to connect. Later, the host must call `on_dialed` or `on_dial_failed`.
  virtual void dial(replica_id peer) = 0;
};

class peer_connections {
 public:
  /// Above this, frames are dropped. Raft and the forwarder send them again.
  static constexpr std::size_t max_queued_bytes = 64 << 20;
  /// A connection on which nothing comes back for this long is replaced.
  static constexpr std::chrono::seconds peer_timeout{4};

  struct callbacks {
    /// These two are called only for members of this node's cluster, once it has one.
    std::function<void(peer_events)> on_events;
    std::function<void(from_node)> on_messages;
    /// Receives a `for_founding` or a `bootstrap_response`.
    std::function<void(replica_id, frames::frame)> on_founding;
    /// The connection to the peer has been established, or `failure` has a new reason.
    std::function<void(replica_id)> on_change;
    /// Receives why a connection from another host was refused or closed.
    std::function<void(const std::string&)> on_intruder;
  };

  /// @param identity  must outlive this object, as must `host`
  peer_connections(const node_identity& identity, connection_host& host, callbacks handlers);

  /// Dials all peers. A second call replaces the connections to them, to announce the cluster.
  /// @param cluster_name  empty while the node is founding
  void connect(std::string cluster_name);
  /// Closes all connections for good.
  void close();

  /// Drops the frame unless the connection is open and has room.
  void send(replica_id to, const frames::frame& message);
  /// Why the peer cannot be reached; empty if it can.
  const std::string& failure(replica_id peer) const { return peers_.at(peer.value).failure; }
  /// Call once per second.
  void check();

  // ---- from the host

  void on_dialed(replica_id peer, connection_ptr established);
  void on_dial_failed(replica_id peer, std::string reason);
  void on_accepted(connection_ptr accepted);
  /// @param bytes  how many have arrived, including those of an incomplete frame
  /// @param partial_bytes  how much has arrived of that frame in all
  void on_read(connection& source, std::vector<frames::frame> received, std::size_t bytes,
               std::size_t partial_bytes);
  /// @param violation  empty unless the other end has broken the protocol
  void on_closed(connection& source, const std::string& violation);

 private:
  enum class outbound_state { idle, dialing, greeting, open };
  struct peer {
    replica_id id;
    outbound_state state = outbound_state::idle;
    connection_ptr outbound{};
    connection_ptr inbound{};
    std::string inbound_cluster{}; ///< from its `hello`
    instant greeted_at{};
    duration backoff{0};
    std::string failure = "not connected yet";
    cluster::connection_monitor monitor{};
  };
  /// An inbound connection that has not been welcomed.
  struct stranger {
    connection_ptr link;
    instant accepted_at;
    bool is_refused = false;
  };

  void dial(peer& to);
  void fail(peer& to, std::string reason);
  void on_outbound_frame(peer& to, const frames::frame& received);
  void on_hello(std::list<stranger>::iterator source, const frames::frame& received);
  std::string objection_to(const frames::hello& greeting, const connection& source) const;
  void on_inbound_read(peer& from, std::vector<frames::frame> received, std::size_t bytes,
                       std::size_t partial_bytes);
  void close_inbound(peer& from);
  bool is_in_cluster(const peer& from) const { return !cluster_.empty() && from.inbound_cluster == cluster_; }
  void report(peer_events::event event) const;
  peer* find(connection_ptr peer::*end, const connection& source);
  std::list<stranger>::iterator find_stranger(const connection& source);

  const node_identity& identity_;
  connection_host& host_;
  callbacks callbacks_;
  std::string cluster_;
  std::vector<peer> peers_;       ///< by id. This node's own element is unused
  std::list<stranger> strangers_; ///< oldest first
  bool is_closed_ = false;
};

} // namespace troupe::actors
